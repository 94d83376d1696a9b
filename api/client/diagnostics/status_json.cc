#include "api/client/diagnostics/status_json.h"

#include <boost/json.hpp>

#include "api/codec/server_json.h"

namespace api {

boost::json::value status_json(const base::ProcessStatus& status) {
    using boost::json::object;
    object out;
    if (!status.release.empty()) out["release"] = status.release;
    if (status.member)
        out["member"] = object{{"lacksLog", status.member->lacks_log},
                               {"lacksDatabase", status.member->lacks_database}};
    if (status.keyring)
        out["keyring"] =
            object{{"serial", status.keyring->serial}, {"publicKey", status.keyring->public_key}};
    if (status.secret_keys) out["secretKeys"] = *status.secret_keys;
    out["hasAllConditions"] = true;  // the previous release rejects a status without it
    boost::json::array& conditions = out["conditions"].emplace_array();
    for (const base::Condition& c : status.conditions)
        conditions.push_back(object{{"type", c.type},
                                    {"problem", c.problem},
                                    {"cure", c.cure},
                                    {"isError", c.is_error},
                                    {"since", c.since},
                                    {"subject", c.subject},
                                    {"error", c.error}});
    return out;
}

base::Result<base::ProcessStatus> parse_status_json(std::string_view text) {
    const auto string_of = [](const boost::json::value& value) {
        return std::string(value.as_string());
    };
    try {
        TRY(const boost::json::value parsed, parse_server_json(text));
        const boost::json::object& in = parsed.as_object();
        base::ProcessStatus out;
        if (const auto* release = in.if_contains("release")) out.release = string_of(*release);
        if (const auto* member = in.if_contains("member"))
            out.member = {member->at("lacksLog").as_bool(), member->at("lacksDatabase").as_bool()};
        if (const auto* keyring = in.if_contains("keyring"))
            out.keyring = {keyring->at("serial").as_int64(), string_of(keyring->at("publicKey"))};
        if (const auto* keys = in.if_contains("secretKeys")) out.secret_keys = keys->as_int64();
        for (const auto& c : in.at("conditions").as_array())
            out.conditions.push_back({string_of(c.at("type")), string_of(c.at("problem")),
                                      string_of(c.at("cure")), c.at("isError").as_bool(),
                                      c.at("since").as_int64(), string_of(c.at("subject")),
                                      string_of(c.at("error"))});
        return out;
    } catch (const std::exception& e) {
        return base::data_loss(std::string("cannot parse the process's status: ") + e.what());
    }
}

}  // namespace api
