#pragma once
// ForwardingClient: another client's calls, of which a subclass changes some. On the other's loop.

#include <optional>

#include "api/client/client.h"

namespace api {

struct ClientCall {
    std::string_view verb;
    std::string_view resource;  // its plural
    std::string name;
    std::string subresource;
    api::ObjectPtr object;

    bool writes() const { return verb != "get" && verb != "list" && verb != "watch"; }
};

class ForwardingClient : public api::Client {
  public:
    explicit ForwardingClient(std::shared_ptr<api::Client> real) : real_(std::move(real)) {}

    using Client::create;
    using Client::get;
    using Client::remove;
    using Client::update;

    base::Task<api::ObjectPtr> get(const api::ResourceInfo& r, std::string ns,
                                   std::string name) override {
        if (auto no = refuse({"get", r.plural, name})) return fail<api::ObjectPtr>(std::move(*no));
        return real_->get(r, std::move(ns), std::move(name));
    }
    base::Task<api::ObjectPtr> get_scale(const api::ResourceInfo& r, std::string ns,
                                         std::string name) override {
        if (auto no = refuse({"get", r.plural, name, "scale"}))
            return fail<api::ObjectPtr>(std::move(*no));
        return real_->get_scale(r, std::move(ns), std::move(name));
    }
    base::Task<api::List> list(const api::ResourceInfo& r, std::string ns,
                               api::ListOptions options) override {
        if (auto no = refuse({"list", r.plural})) return fail<api::List>(std::move(*no));
        return real_->list(r, std::move(ns), std::move(options));
    }
    base::Task<std::shared_ptr<api::WatchStream>> watch(const api::ResourceInfo& r, std::string ns,
                                                        api::WatchOptions options) override {
        if (auto no = refuse({"watch", r.plural}))
            return fail<std::shared_ptr<api::WatchStream>>(std::move(*no));
        return real_->watch(r, std::move(ns), std::move(options));
    }
    base::Task<api::ObjectPtr> create(const api::ResourceInfo& r, api::ObjectPtr object) override {
        if (auto no = refuse({"create", r.plural, api::meta_of(*object).name(), "", object}))
            return fail<api::ObjectPtr>(std::move(*no));
        return real_->create(r, std::move(object));
    }
    base::Task<api::ObjectPtr> create_sub(const api::ResourceInfo& r, std::string ns,
                                          std::string name, std::string subresource,
                                          api::ObjectPtr object) override {
        if (auto no = refuse({"create", r.plural, name, subresource, object}))
            return fail<api::ObjectPtr>(std::move(*no));
        return real_->create_sub(r, std::move(ns), std::move(name), std::move(subresource),
                                 std::move(object));
    }
    base::Task<api::ObjectPtr> update(const api::ResourceInfo& r, api::ObjectPtr object,
                                      std::string subresource) override {
        if (auto no =
                refuse({"update", r.plural, api::meta_of(*object).name(), subresource, object}))
            return fail<api::ObjectPtr>(std::move(*no));
        return real_->update(r, std::move(object), std::move(subresource));
    }
    base::Task<api::ObjectPtr> patch(const api::ResourceInfo& r, std::string ns, std::string name,
                                     api::PatchType type, std::string body,
                                     std::string subresource) override {
        if (auto no = refuse({"patch", r.plural, name, subresource}))
            return fail<api::ObjectPtr>(std::move(*no));
        return real_->patch(r, std::move(ns), std::move(name), type, std::move(body),
                            std::move(subresource));
    }
    base::Task<api::ObjectPtr> apply(const api::ResourceInfo& r, api::ForcedApply what) override {
        if (auto no = refuse({"patch", r.plural, what.name, what.subresource}))
            return fail<api::ObjectPtr>(std::move(*no));
        return real_->apply(r, std::move(what));
    }
    base::Task<void> remove(const api::ResourceInfo& r, std::string ns, std::string name,
                            api::DeleteOptions options) override {
        if (auto no = refuse({"delete", r.plural, name})) return fail<void>(std::move(*no));
        return real_->remove(r, std::move(ns), std::move(name), std::move(options));
    }
    base::Task<void> remove_all(const api::ResourceInfo& r, std::string ns, api::ListOptions which,
                                api::DeleteOptions options) override {
        if (auto no = refuse({"deletecollection", r.plural})) return fail<void>(std::move(*no));
        return real_->remove_all(r, std::move(ns), std::move(which), std::move(options));
    }
    base::Task<boost::json::value> get_json(std::string path) override {
        return real_->get_json(std::move(path));
    }

  protected:
    // Asked before each call.
    virtual std::optional<base::Error> refuse(const ClientCall&) { return std::nullopt; }

  private:
    template <class T>
    static base::Task<T> fail(base::Error error) {
        co_return error;
    }

    std::shared_ptr<api::Client> real_;
};

}  // namespace api
