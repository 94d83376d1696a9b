#pragma once
// Template: a text in the language of Go's text/template, as far as KWOK's stages need it: fields,
// variables, pipelines, if, range and with. Values are JSON. A missing field is null. Immutable;
// any thread.

#include <boost/json/value.hpp>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "simulate/hollow/stages/functions.h"

namespace tools::stages {

struct Block;

class Template {
  public:
    // What a template may write.
    static constexpr std::size_t kMostBytes = 3 << 20;

    Template() = default;  // writes nothing
    // InvalidArgument names the line and what is not known there.
    static base::Result<Template> parse(std::string_view text);

    bool empty() const { return root_ == nullptr; }
    base::Result<std::string> run(const boost::json::value& dot, const Surroundings& around) const;

  private:
    std::shared_ptr<const Block> root_;
};

}  // namespace tools::stages
