package main

import (
	"context"
	"strings"
	"sync"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/reference"
	helpers "k8s.io/component-helpers/storage/volume"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/volume"
	"k8s.io/kubernetes/shim/hook"
)

// A provisioner runs a test's fake volume plugins as an external provisioner.
type provisioner struct {
	ctx     context.Context
	client  kubernetes.Interface
	plugins *volume.VolumePluginMgr
	begun   sync.Map // by the PVC's UID
}

// onChange calls f for each added or updated object, and logs its errors.
func onChange[Object any](informer cache.SharedInformer, f func(Object) error) {
	handle := func(object any) {
		if err := f(object.(Object)); err != nil {
			klog.ErrorS(err, "shim")
		}
	}
	must(informer.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    func(object any) { go handle(object) },
		UpdateFunc: func(_, object any) { go handle(object) },
	}))
}

func init() {
	hook.VolumePlugins = func(ctx context.Context, manager any) {
		p := &provisioner{ctx: ctx, client: newest().client, plugins: manager.(*volume.VolumePluginMgr)}
		factory := informers.NewSharedInformerFactory(p.client, 0)
		onChange(factory.Core().V1().PersistentVolumeClaims().Informer(), p.provision)
		onChange(factory.Core().V1().PersistentVolumes().Informer(), p.reclaim)
		onChange(factory.Core().V1().Pods().Informer(), p.runRecycler)
		factory.Start(ctx.Done())
		<-ctx.Done()
	}
}

func (p *provisioner) provision(pvc *v1.PersistentVolumeClaim) error {
	plugin, err := p.plugins.FindProvisionablePluginByName(pvc.Annotations[helpers.AnnStorageProvisioner])
	if err != nil || pvc.Spec.VolumeName != "" {
		return nil
	}
	class, err := p.client.StorageV1().StorageClasses().Get(p.ctx, helpers.GetPersistentVolumeClaimClass(pvc), metav1.GetOptions{})
	if _, begun := p.begun.LoadOrStore(pvc.UID, true); begun || err != nil {
		return err
	}
	options := volume.VolumeOptions{
		PVC: pvc, PVName: "pvc-" + string(pvc.UID), Parameters: class.Parameters, PersistentVolumeReclaimPolicy: *class.ReclaimPolicy,
	}
	pv, err := must(plugin.NewProvisioner(klog.Background(), options)).Provision(nil, nil)
	if err != nil {
		// This makes the scheduler choose again.
		pvc = pvc.DeepCopy()
		delete(pvc.Annotations, helpers.AnnSelectedNode)
		_, err = p.client.CoreV1().PersistentVolumeClaims(pvc.Namespace).Update(p.ctx, pvc, metav1.UpdateOptions{})
		return err
	}
	pv.Annotations[helpers.AnnDynamicallyProvisioned] = class.Provisioner
	pv.Spec.StorageClassName, pv.Spec.ClaimRef = class.Name, must(reference.GetReference(scheme.Scheme, pvc))
	_, err = p.client.CoreV1().PersistentVolumes().Create(p.ctx, pv, metav1.CreateOptions{})
	return err
}

// runRecycler stands in for the kubelet of a recycler pod.
func (p *provisioner) runRecycler(pod *v1.Pod) error {
	if !strings.HasPrefix(pod.Name, "recycler-for-") || pod.Status.Phase != v1.PodPending {
		return nil
	}
	pod = pod.DeepCopy()
	pod.Status.Phase = v1.PodSucceeded
	_, err := p.client.CoreV1().Pods(pod.Namespace).UpdateStatus(p.ctx, pod, metav1.UpdateOptions{})
	return err
}

func (p *provisioner) reclaim(pv *v1.PersistentVolume) error {
	if pv.Status.Phase != v1.VolumeReleased || pv.Spec.PersistentVolumeReclaimPolicy != v1.PersistentVolumeReclaimDelete {
		return nil
	}
	return p.client.CoreV1().PersistentVolumes().Delete(p.ctx, pv.Name, metav1.DeleteOptions{})
}
