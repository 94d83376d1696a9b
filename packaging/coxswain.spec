# make_release.py inserts the Debian package's scripts, and these call them as dpkg would.
%global __os_install_post %{nil}
%global _build_id_links none
%global _buildhost localhost
%global _binary_payload w6.gzdio
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1

Name: coxswain
Version: %{coxswain_version}
Release: 1
Summary: Kubernetes control plane in one binary
License: Apache-2.0
AutoReqProv: no

%description
Coxswain provides the datastore, API server, scheduler and controllers.
No service starts until you run coxctl init or coxctl join.

%install
mkdir -p "%{buildroot}"
cp -a "%{coxswain_files}/usr" "%{buildroot}"
mv "%{buildroot}/usr/share/zsh/vendor-completions" "%{buildroot}/usr/share/zsh/site-functions"
find "%{buildroot}" -type f -printf '/%%P\n' >files

%files -f files
%dir /usr/share/doc/coxswain
%dir /usr/share/coxswain

%post
if [ "$1" = 1 ]; then set -- configure ""; else set -- configure earlier; fi
@postinst@

%preun
[ "$1" != 0 ] || set -- remove
@prerm@

%postun
@postrm@
