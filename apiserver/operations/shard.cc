#include "apiserver/operations/shard.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/schema/cel/parser.h"
#include "api/status.h"

namespace apiserver {
namespace {

using api::cel::Expr;

constexpr std::string_view kShardByUid = "object.metadata.uid";

base::Error invalid_shard(const std::string& why) {
    return api::bad_request("invalid shard selector: " + why);
}

// The operands of ||, however they are grouped.
void add_alternatives(const Expr& expr, std::vector<const Expr*>* out) {
    if (expr.kind != Expr::Kind::kCall || expr.name != "_||_") return out->push_back(&expr);
    for (const auto& operand : expr.args)
        add_alternatives(*operand, out);
}

base::Result<__uint128_t> shard_bound(const Expr& expr) {
    const bool is_text =
        expr.kind == Expr::Kind::kLiteral && expr.literal.as<api::cel::Value::Text>() != nullptr;
    const std::string text(is_text ? expr.literal.text() : std::string_view());
    if (text == "0x10000000000000000") return __uint128_t{1} << 64;
    const auto value = std::strtoull(text.c_str(), nullptr, 16);
    if (text == fmt::format("{:#018x}", value)) return __uint128_t{value};
    return invalid_shard("a bound must be a string with 0x and 16 lowercase hex digits, or 2^64");
}

}  // namespace

base::Result<Shard> Shard::parse(std::string_view text) {
    Shard out;
    if (text.empty()) return out;
    api::cel::Issues issues;
    const auto expr = api::cel::parse(text, &issues);
    if (!expr) return invalid_shard("it is not a CEL expression");
    std::vector<const Expr*> calls;
    add_alternatives(*expr, &calls);
    for (const Expr* call : calls) {
        if (call->kind != Expr::Kind::kCall || call->member || call->name != "shardRange" ||
            call->args.size() != 3)
            return invalid_shard("expected shardRange(FIELD, START, END), or several joined by ||");
        const std::string field = api::cel::dotted_name(*call->args[0]);
        if (field != kShardByUid && field != "object.metadata.namespace")
            return invalid_shard(
                "the field must be object.metadata.uid or object.metadata.namespace");
        if (!out.is_whole() && field != out.field_)
            return invalid_shard("all shard ranges must use the same field");
        out.field_ = field;
        TRY(const auto start, shard_bound(*call->args[1]));
        TRY(const auto end, shard_bound(*call->args[2]));
        if (start >= end) return invalid_shard("a range's start must be less than its end");
        out.ranges_.push_back({start, end});
    }
    return out;
}

bool Shard::contains(const Cached& object) const {
    if (is_whole()) return true;
    const std::string value =
        field_ == kShardByUid ? object.uid() : api::meta_of(*object.object()).namespace_();
    std::uint64_t hash = 0xcbf29ce484222325;  // FNV-1a
    for (const char c : value)
        hash = (hash ^ static_cast<unsigned char>(c)) * 0x100000001b3;
    return std::ranges::any_of(
        ranges_, [&](const auto& range) { return range[0] <= hash && hash < range[1]; });
}

std::string Shard::text() const {
    std::string out;
    for (const auto& [start, end] : ranges_)
        out += fmt::format("{}shardRange({}, '{:#018x}', '{:#018x}')", out.empty() ? "" : " || ",
                           field_, start, end);
    return out;
}

}  // namespace apiserver
