// Dropping what the schema does not know: apiextensions-apiserver's pkg/apiserver/schema/pruning.

#include <algorithm>
#include <boost/json.hpp>

#include "api/codec/duplicates.h"
#include "api/codec/json_equal.h"
#include "api/schema/structural/node.h"
#include "api/schema/structural/path.h"

namespace api::structural {

namespace json = boost::json;

namespace {

bool is_meta_field(std::string_view name) {
    return name == "apiVersion" || name == "kind" || name == "metadata";
}

class Pruner {
  public:
    explicit Pruner(std::vector<std::string>* dropped) : dropped_(dropped) {}

    // `node` is null below what has no schema: objects there lose all. `keep`: what is unknown
    // stays, as in the elements of a list that preserves it.
    void value(json::value* v, const Node* node, bool keep, const Path& at) {
        keep = keep || (node != nullptr && node->preserve_unknown);
        if (auto* object = v->if_object())
            return fields(object, node, node != nullptr && node->embedded, keep, at);
        const Node* items = node == nullptr ? nullptr : node->items.get();
        if (auto* array = v->if_array(); array != nullptr && (items != nullptr || !keep))
            for (std::size_t i = 0; i < array->size(); ++i)
                value(&(*array)[i], items, keep, at.index(i));
    }

    // `resource`: its apiVersion, kind and metadata are not the schema's business.
    void fields(json::object* object, const Node* node, bool resource, bool keep, const Path& at) {
        erase_if(object, [&](std::string_view name, json::value* v) {
            if (resource && is_meta_field(name)) return false;
            const Node* known = node == nullptr ? nullptr : node->field(name);
            if (known != nullptr || (node != nullptr && node->has_additional)) {
                value(v, known, false, at.field(name));
                return false;
            }
            if (!keep && dropped_ != nullptr && dropped_->size() < kMaxProblems)
                dropped_->push_back("unknown field \"" + at.field(name).text() + "\"");
            return !keep;
        });
    }

  private:
    std::vector<std::string>* dropped_;
};

}  // namespace

void Schema::prune(json::object* object, std::vector<std::string>* dropped, Nulls nulls) const {
    if (!is_given_) return;
    const std::size_t before = dropped == nullptr ? 0 : dropped->size();
    Pruner(dropped).fields(object, root_.get(), true, root_->preserve_unknown, Path());
    drop_nulls(object, root_.get(), nulls);
    if (dropped != nullptr)
        std::sort(dropped->begin() + static_cast<std::ptrdiff_t>(before), dropped->end());
}

bool is_pruned(const json::value& value, const Node& node) {
    json::value copy = value;
    Pruner(nullptr).value(&copy, &node, false, Path());
    return json_equal(copy, value);
}

}  // namespace api::structural
