#pragma once
// What reaches coxctl's standard output and error. A terminal gets no control characters, a pipe
// gets the exact bytes, and -o json gets only valid JSON. Main thread.

#include <boost/json/value.hpp>
#include <cstdio>
#include <string>
#include <string_view>

#include "hosts/system/text.h"

namespace tools {

// From now on, those of stdout and stderr that are terminals show control characters and invalid
// UTF-8 as \xNN. Line feeds and tabs pass. So does a write to stderr that begins with a carriage
// return, as a progress line does, with its erasures of the line. Call it first in main().
void protect_terminals();

// Whether standard output was a terminal at protect_terminals().
bool prints_to_terminal();

// A key or a name for one line of standard output. On a terminal, line feeds and tabs are escaped
// too. In a pipe, it is unchanged.
std::string one_line(std::string_view name);

bool is_utf8(std::string_view text);

// As Go's %q, which etcdctl uses.
std::string go_quoted(std::string_view bytes);

// JSON cannot hold invalid UTF-8. This replaces each field NAME that has such a string, or a list
// with one, by NAME_base64.
boost::json::value with_encoded_bytes(boost::json::value value);

// Prints with_encoded_bytes(value) as one line of JSON, or as YAML under such a StructuredOutput.
void print_json(const boost::json::value& value);
// Prints one YAML document, after a line with `comment` unless that is empty.
void print_yaml(const boost::json::value& value, std::string_view comment);

// While it exists, standard output carries only documents. Other text that is printed to stdout is
// held back until the end. If that text is a JSON object, it is printed as one. Otherwise it
// becomes {"output": TEXT}, or goes to stderr if there was a document. The output of child
// processes goes to stderr. At most one may exist.
class StructuredOutput {
  public:
    explicit StructuredOutput(bool is_yaml);
    ~StructuredOutput();
    StructuredOutput(const StructuredOutput&) = delete;
    StructuredOutput& operator=(const StructuredOutput&) = delete;

    // After a success, a document is printed even if there was no output.
    void set_succeeded() { has_succeeded_ = true; }

  private:
    std::FILE* original_ = stdout;
    char* text_ = nullptr;
    std::size_t text_size_ = 0;
    bool has_succeeded_ = false;
};

}  // namespace tools
