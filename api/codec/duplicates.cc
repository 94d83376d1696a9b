#include "api/codec/duplicates.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/unordered/unordered_flat_set.hpp>
#include <string>

#include "api/codec/reader.h"

namespace api {
namespace {

using codec::Reader;

class Search {
  public:
    Search(std::string_view json, JsonProblems* problems) : in_(json), problems_(problems) {}

    void value() {
        const auto kind = in_.peek();
        if (kind == Reader::Kind::kObject)
            object();
        else if (kind == Reader::Kind::kArray)
            array();
        else
            in_.skip();
    }

  private:
    void object() {
        boost::unordered_flat_set<std::string> seen;
        std::string key;
        bool first = true;
        in_.enter();
        while (in_.next_key(&key, &first)) {
            const std::size_t mark = path_.size();
            if (mark > 0) path_ += '.';
            path_ += key;
            if (!seen.insert(key).second) tell();
            value();
            path_.resize(mark);
        }
    }

    void array() {
        bool first = true;
        in_.enter();
        for (int i = 0; in_.next_element(&first); ++i) {
            const std::size_t mark = path_.size();
            path_ += fmt::format("[{}]", i);
            value();
            path_.resize(mark);
        }
    }

    void tell() {
        if (++found_ > kMaxProblems) return;
        auto text = fmt::format("duplicate field \"{}\"", path_.substr(0, kMaxProblemPath));
        if (problems_->size() < kMaxProblems &&
            std::find(problems_->begin(), problems_->end(), text) == problems_->end())
            problems_->push_back(std::move(text));
    }

    Reader in_;
    JsonProblems* problems_;
    std::string path_;
    std::size_t found_ = 0;
};

}  // namespace

void find_duplicates(std::string_view json, JsonProblems* problems) {
    Search(json, problems).value();
}

}  // namespace api
