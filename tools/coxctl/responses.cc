#include "tools/coxctl/responses.h"

#include <fmt/format.h>

#include "api/codec/yaml.h"
#include "hosts/keys/secret_keys.h"
#include "tools/coxctl/store_client.h"
#include "tools/coxctl/stored_value.h"

namespace tools {

namespace {

std::string hex_line(const std::string& bytes) {
    std::string out;
    for (const char byte : bytes)
        out += fmt::format("\\x{:02x}", static_cast<unsigned char>(byte));
    return out + '\n';
}

}  // namespace

bool print_for_write_out(const google::protobuf::Message& response) {
    const EtcdctlFlags& flags = etcdctl_flags();
    if (flags.write_out == "json")
        print_json(etcdctl_json(response));
    else if (flags.write_out == "fields")
        fmt::print("{}", etcdctl_fields(response, flags.is_hex));
    else if (flags.write_out == "protobuf")
        fmt::print("{}", response.SerializeAsString());
    else
        return false;
    return true;
}

base::Status print_response(const google::protobuf::Message& response,
                            const boost::json::object& json, const std::string& text) {
    if (as_json() || !print_for_write_out(response)) (void)print_result(json, text);
    (void)std::fflush(stdout);
    return {};
}

boost::json::object kv_json(const mvccpb::KeyValue& kv) {
    return {{"key", kv.key()},
            {"value", kv.value()},
            {"create_revision", kv.create_revision()},
            {"mod_revision", kv.mod_revision()},
            {"version", kv.version()},
            {"lease", kv.lease()}};
}

boost::json::array kvs_json(const google::protobuf::RepeatedPtrField<mvccpb::KeyValue>& kvs) {
    boost::json::array out;
    for (const auto& kv : kvs)
        out.push_back(kv_json(kv));
    return out;
}

std::string key_text(const std::string& key) {
    return etcdctl_flags().is_hex ? hex_line(key) : one_line(key) + '\n';
}

std::string value_text(const std::string& value) {
    if (etcdctl_flags().is_hex) return hex_line(value);
    if (!prints_to_terminal()) return value + '\n';
    if (const auto object = stored_object(value)) return api::to_yaml(*object);
    if (const auto encryption = hosts::encryption_of(value))
        return fmt::format("(encrypted by the provider {} with the key {}; {} bytes)\n",
                           one_line(encryption->provider), one_line(encryption->key), value.size());
    return value + '\n';
}

std::string kv_text(const mvccpb::KeyValue& kv) {
    return key_text(kv.key()) + value_text(kv.value());
}

void print_kv_yaml(const mvccpb::KeyValue& kv, boost::json::object fields,
                   const std::string& event) {
    if (const auto object = stored_object(kv.value()))
        return print_yaml(
            *object, fmt::format("{}{}{} at revision {}", event, event.empty() ? "" : " ", kv.key(),
                                 kv.mod_revision()));
    if (const auto encryption = hosts::encryption_of(kv.value()))
        fields["encrypted"] = {{"provider", encryption->provider}, {"key", encryption->key}};
    print_yaml(fields, "");
}

}  // namespace tools
