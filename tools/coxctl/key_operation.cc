#include "tools/coxctl/key_operation.h"

#include "tools/coxctl/store_client.h"

namespace tools {

void KeyOperation::add_get_options(CLI::App* command) {
    range.add_to(command);
    command->add_option("--rev", revision, "Read at this revision.");
    command->add_option("--limit", limit, "Maximum number of keys to return.");
    command->add_flag("--serializable", serializable,
                      "Read from the contacted member without a quorum. The result may be stale.");
    command
        ->add_option("--consistency", consistency,
                     "l for a linearizable read, or s for the same as --serializable.")
        ->check(CLI::IsMember({"l", "s"}));
    command->add_flag("--keys-only", keys_only, "Print keys without their values.");
    command->add_flag("--count-only", count_only, "Print only the number of keys.");
    command->add_flag("--print-value-only", values_only, "Print values without their keys.");
    command->add_option("--order", order, "Order of the results.")
        ->transform(CLI::IsMember({"ASCEND", "DESCEND"}, CLI::ignore_case));
    command->add_option("--sort-by", sort_by, "Field by which the results are sorted.")
        ->transform(
            CLI::IsMember({"CREATE", "KEY", "MODIFY", "VALUE", "VERSION"}, CLI::ignore_case));
    command->add_option("--min-create-rev", min_create, "Omit keys created before this revision.");
    command->add_option("--max-create-rev", max_create, "Omit keys created after this revision.");
    command->add_option("--min-mod-rev", min_mod, "Omit keys last written before this revision.");
    command->add_option("--max-mod-rev", max_mod, "Omit keys last written after this revision.");
}

void KeyOperation::add_put_options(CLI::App* command) {
    add_required(command, "key", range.key, "Key to write.");
    auto* given = command->add_option(
        "value", value, "Value to write. Without it, or with -, standard input is the value.");
    command->add_option("--lease", lease, "Hexadecimal ID of the lease to attach the key to.")
        ->check([](const std::string& id) { return id.empty() ? "expected a lease ID" : ""; });
    command->add_flag("--prev-kv", prev_kv, "Also print the previous keys and values.");
    command->add_flag("--ignore-value", ignores_value, "Keep the key's current value.")
        ->excludes(given);
    command->add_flag("--ignore-lease", ignores_lease, "Keep the key's current lease.");
}

void KeyOperation::add_del_options(CLI::App* command) {
    range.add_to(command)->required();
    command->add_flag("--prev-kv", prev_kv, "Also print the previous keys and values.");
    command->add_flag("--range")
        ->description("Fail unless range-end is given. A range is deleted without a delay.")
        ->needs("range-end");
}

base::Result<pb::RangeRequest> KeyOperation::range_request() const {
    if (max_create > 0 && min_create > max_create)
        return base::invalid_argument("--min-create-rev is greater than --max-create-rev");
    if (max_mod > 0 && min_mod > max_mod)
        return base::invalid_argument("--min-mod-rev is greater than --max-mod-rev");
    pb::RangeRequest request;
    range.fill(&request);
    request.set_serializable(serializable || consistency == "s");
    request.set_keys_only(keys_only);
    request.set_count_only(count_only);
    request.set_limit(limit);
    request.set_revision(revision);
    request.set_min_create_revision(min_create);
    request.set_max_create_revision(max_create);
    request.set_min_mod_revision(min_mod);
    request.set_max_mod_revision(max_mod);
    auto direction = pb::RangeRequest::NONE;
    auto by = pb::RangeRequest::KEY;
    (void)pb::RangeRequest::SortOrder_Parse(order, &direction);
    (void)pb::RangeRequest::SortTarget_Parse(sort_by == "MODIFY" ? "MOD" : sort_by, &by);
    request.set_sort_order(direction);
    request.set_sort_target(by);
    return request;
}

base::Result<pb::PutRequest> KeyOperation::put_request() const {
    TRY(const std::int64_t id, in_context(lease_id(lease.empty() ? "0" : lease), "--lease"));
    pb::PutRequest request = hosts::put_of(range.key, value, id);
    request.set_prev_kv(prev_kv);
    request.set_ignore_value(ignores_value);
    request.set_ignore_lease(ignores_lease);
    return request;
}

pb::DeleteRangeRequest KeyOperation::delete_request() const {
    pb::DeleteRangeRequest request;
    range.fill(&request);
    request.set_prev_kv(prev_kv);
    return request;
}

}  // namespace tools
