#include "scheduler/devices/selectors.h"

#include <algorithm>
#include <limits>
#include <map>

#include "api/schema/cel/deadline.h"

namespace scheduler {
namespace {

namespace cel = api::cel;
using cel::Value;

// All answers are forgotten beyond that.
constexpr std::size_t kMaxAnswerBytes = 64 << 20;
// Estimates: an answer in a table that is half full, and a byte of a compiled expression.
constexpr std::size_t kAnswerBytes = 2 * (16 + sizeof(base::Result<bool>));
constexpr std::size_t kProgramBytesPerByte = 64;
// Of one evaluation, as in kube-scheduler.
constexpr std::int64_t kMaxCost = 1'000'000;
// Charged for presenting a device to CEL, and for compiling one byte of an expression.
constexpr std::int64_t kDeviceCost = 100;
constexpr std::int64_t kCompileCost = 10;

// A result is then the attempt's alone, and is not kept.
bool is_out_of_time() {
    return cel::Deadline::current() != nullptr && cel::Deadline::current()->has_passed();
}

// `text` by one of the functions that make such a value from it.
Value convert(const cel::Program& function, const std::string& text) {
    const Value argument(text);
    return function.run({&argument, 1}, std::numeric_limits<std::int64_t>::max()).value;
}

cel::Program compile(std::string_view text) {
    cel::Deadline none(cel::Deadline::kNone);
    const cel::Deadline::Scope scope(none);
    return cel::Program::compile(text, {{"text", cel::make_type(cel::Type::Kind::kString)}})
        .value();
}

template <class Elements>
Value list(const Elements& elements) {
    std::vector<Value> out;
    for (const auto& element : elements)
        out.emplace_back(element);
    return out;
}

Value value_of(const devices::DeviceAttribute& attribute) {
    static const auto kVersion = compile("semver(text)");
    if (attribute.has_int_()) return attribute.int_();
    if (attribute.has_bool_()) return attribute.bool_();
    if (attribute.has_string()) return attribute.string();
    if (attribute.has_version()) return convert(kVersion, attribute.version());
    if (attribute.ints_size() > 0) return list(attribute.ints());
    if (attribute.bools_size() > 0) return list(attribute.bools());
    if (attribute.strings_size() > 0) return list(attribute.strings());
    std::vector<Value> versions;
    for (const auto& version : attribute.versions())
        versions.push_back(convert(kVersion, version));
    return versions;
}

Value value_of(const devices::DeviceCapacity& capacity) {
    static const auto kQuantity = compile("quantity(text)");
    return convert(kQuantity, capacity.value().string());
}

// What a device says of itself, by domain. It says nothing of domains that it does not know.
class ByDomain final : public cel::Map {
  public:
    explicit ByDomain(Value known) : known_(std::move(known)) {}

    std::size_t size() const override { return known_.map()->size(); }
    Value key(std::size_t i) const override { return known_.map()->key(i); }
    std::optional<Value> find(const Value& key) const override {
        auto found = known_.map()->find(key);
        return found ? std::move(found) : Value::map({});
    }

  private:
    Value known_;
};

template <class Fields>
Value by_domain(const Fields& fields, const std::string& driver) {
    std::map<std::string, std::vector<std::pair<Value, Value>>> domains;
    for (const auto& [name, field] : fields) {
        const auto slash = name.find('/');
        const bool is_own = slash == std::string::npos;
        domains[is_own ? driver : name.substr(0, slash)].emplace_back(
            is_own ? name : name.substr(slash + 1), value_of(field));
    }
    std::vector<std::pair<Value, Value>> out;
    for (auto& [domain, entries] : domains)
        out.emplace_back(domain, Value::map(std::move(entries)));
    return Value::MapPtr(std::make_shared<const ByDomain>(Value::map(std::move(out))));
}

base::Result<bool> run(const cel::Program& program, const std::string& driver,
                       const devices::Device& device, std::int64_t* budget) {
    const Value self =
        Value::map({{"driver", driver},
                    {"attributes", by_domain(device.attributes(), driver)},
                    {"capacity", by_domain(device.capacity(), driver)},
                    {"allowMultipleAllocations", device.allowmultipleallocations()}});
    const auto outcome = program.run({&self, 1}, kMaxCost);
    *budget -= kDeviceCost + std::min(outcome.cost, kMaxCost);
    if (outcome.value.is_error())
        return base::invalid_argument("CEL runtime error: " + outcome.value.error_message());
    return outcome.value.is_true();
}

}  // namespace

DeviceSelectors::CompiledPtr DeviceSelectors::find(const std::string& expression,
                                                   std::int64_t* budget) const {
    if (const auto* known = compiled_.find(expression)) return *known;
    *budget -= kCompileCost * std::ssize(expression);
    auto program = cel::Program::compile(
        expression, {{"device", cel::make_type(cel::Type::Kind::kDyn)}, cel::bind_macro()});
    if (!program) program = base::invalid_argument("CEL compile error: " + program.error().message);
    auto out = std::make_shared<const Compiled>(Compiled{std::move(program), ++last_id_});
    if (!is_out_of_time()) compiled_.put(expression, out, kProgramBytesPerByte * expression.size());
    return out;
}

base::Result<bool> DeviceSelectors::matches(const std::string& expression,
                                            const std::string& driver,
                                            const devices::Device& device,
                                            std::int64_t* budget) const {
    --*budget;
    const CompiledPtr compiled = find(expression, budget);
    if (!compiled->program) return compiled->program.error();
    const std::pair key(compiled->id, &device);
    if (const auto it = answers_.find(key); it != answers_.end()) return it->second;
    if (answer_bytes_ > kMaxAnswerBytes) {
        answers_.clear();
        answer_bytes_ = 0;
    }
    auto answer = run(*compiled->program, driver, device, budget);
    if (is_out_of_time()) return answer;
    answer_bytes_ += kAnswerBytes + (answer ? 0 : answer.error().message.size());
    answers_.emplace(key, answer);
    return answer;
}

void DeviceSelectors::forget_devices() {
    answers_ = {};
    answer_bytes_ = 0;
}

}  // namespace scheduler
