package verify

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"syscall"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// companions has, for a request that stands for a feature, the other requests that the feature needs.
var companions = map[kmsg.Key][]kmsg.Key{
	kmsg.Produce: {kmsg.Metadata, kmsg.Fetch, kmsg.ListOffsets},
	kmsg.JoinGroup: {
		kmsg.FindCoordinator, kmsg.SyncGroup, kmsg.Heartbeat, kmsg.LeaveGroup, kmsg.OffsetCommit, kmsg.OffsetFetch,
	},
	kmsg.ConsumerGroupHeartbeat: {kmsg.FindCoordinator, kmsg.OffsetCommit, kmsg.OffsetFetch},
	kmsg.EndTxn: {
		kmsg.FindCoordinator, kmsg.InitProducerID, kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn, kmsg.TxnOffsetCommit,
	},
	kmsg.ShareFetch: {kmsg.ShareGroupHeartbeat, kmsg.ShareAcknowledge, kmsg.IncrementalAlterConfigs},
}

// shakeHands learns which requests the cluster serves. Kafka refuses a version of ApiVersions that it does not
// know with an error that clients understand. Other brokers hang up, stay silent or send what cannot be read,
// and work with clients that ask in an older version.
func (r *Run) shakeHands(ctx context.Context) error {
	first := r.askVersions(ctx, r.versions)
	if first == nil || !mayBeTooNew(first) {
		return first
	}
	for _, version := range []int16{3, 0} { // most clients ask with 3, and every broker knows 0
		older := limited(r.versions, map[kmsg.Key]int16{kmsg.ApiVersions: version})
		err := r.askVersions(ctx, older)
		if _, refused := errors.AsType[*kerr.Error](err); refused && !mayBeTooNew(err) {
			return err // such as a wrong password, which the first attempt did not get to
		}
		if err != nil {
			continue
		}
		if r.askVersions(ctx, r.versions) == nil {
			return nil // the first failure was chance
		}
		r.versions = older
		r.leftOut = append(r.leftOut, fmt.Sprintf("the newest handshake: the cluster does not refuse an unknown "+
			"version of ApiVersions as Kafka does, with a readable UNSUPPORTED_VERSION; verify asks with version %d", version))
		return nil
	}
	return first
}

// mayBeTooNew reports whether a handshake that failed so might succeed in an older version.
func mayBeTooNew(err error) bool {
	if refusal, refused := errors.AsType[*kerr.Error](err); refused {
		return refusal == kerr.UnsupportedVersion || refusal == kerr.InvalidRequest || refusal == kerr.UnknownServerError
	}
	if failed, network := errors.AsType[*net.OpError](err); network && failed.Op == "dial" {
		return false
	}
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return !untrusted
}

// askVersions tries each address once, so that a wrong one, or a wrong login, fails quickly.
func (r *Run) askVersions(ctx context.Context, ours *kversion.Versions) error {
	client, err := kgo.NewClient(append(r.options(), kgo.MaxVersions(ours))...)
	if err != nil {
		return err
	}
	defer client.Close()
	if err := client.Ping(ctx); err != nil {
		return err
	}
	answer, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, client)
	if err != nil {
		return err
	}
	r.served = kversion.FromApiVersionsResponse(answer)
	return kerr.ErrorForCode(answer.ErrorCode)
}

// lists reports whether the cluster says that it serves a request.
func (r *Run) lists(key kmsg.Key) bool { return r.served.HasKey(key.Int16()) }

// listsVersion reports whether the cluster serves a request in a version or a later one.
func (r *Run) listsVersion(key kmsg.Key, version int16) bool {
	newest, listed := r.served.LookupMaxKeyVersion(key.Int16())
	return listed && newest >= version
}

// lacks returns an error that names a request or one of its companions, unless the cluster lists them all.
func (r *Run) lacks(key kmsg.Key) error {
	for _, needed := range slices.Concat([]kmsg.Key{key}, companions[key]) {
		if !r.lists(needed) {
			return fmt.Errorf("the cluster does not serve %s", needed.Name())
		}
	}
	return nil
}

// adaptRecords keeps to what the cluster's record format can hold.
func (r *Run) adaptRecords() {
	const produceWithHeaders, fetchWithHeaders = 3, 4
	r.written.bare = !r.listsVersion(kmsg.Produce, produceWithHeaders) || !r.listsVersion(kmsg.Fetch, fetchWithHeaders)
	if r.written.bare {
		r.codecs.off = true
		r.leftOut = append(r.leftOut, "keys, headers, timestamps and codecs: the cluster has no record format v2")
	}
}

// avoidTopicIDs makes the clients name topics by their names, as they must if the metadata has no ids.
func (r *Run) avoidTopicIDs() error {
	const lastWithNames = 12
	return r.useVersions(limited(r.versions, map[kmsg.Key]int16{kmsg.Produce: lastWithNames, kmsg.Fetch: lastWithNames}))
}

// tryGroupsInAnyVersion is tryGroups for a cluster that may list versions which it cannot read.
func (r *Run) tryGroupsInAnyVersion(ctx context.Context) error {
	err := r.tryGroups(ctx)
	if hungUp(err) {
		err = r.tryGroups(ctx) // once may be chance
	}
	if !hungUp(err) {
		return err
	}
	newest := r.versions
	common := map[kmsg.Key]int16{kmsg.JoinGroup: 5, kmsg.SyncGroup: 3, kmsg.Heartbeat: 3, kmsg.LeaveGroup: 1}
	if err := r.useVersions(limited(newest, common)); err != nil {
		return err
	}
	if r.tryGroups(ctx) != nil {
		// The library's own text would blame a missing login.
		return cmp.Or(r.useVersions(newest), fmt.Errorf("the cluster hangs up on a request of groups: %w", io.EOF))
	}
	r.leftOut = append(r.leftOut, "the newest requests of groups: the cluster hangs up on a version of JoinGroup "+
		"that it lists; verify joins with version 5")
	return nil
}

func hungUp(err error) bool { return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) }

// limited returns a copy, because clients are using the original.
func limited(versions *kversion.Versions, newest map[kmsg.Key]int16) *kversion.Versions {
	older := kversion.Stable()
	versions.EachMaxKeyVersion(func(key, version int16) {
		if limit, has := newest[kmsg.Key(key)]; has {
			version = min(version, limit)
		}
		older.SetMaxKeyVersion(key, version)
	})
	return older
}

// useVersions applies to the run's own client, and to all later ones. It is for the time before the load.
func (r *Run) useVersions(versions *kversion.Versions) error {
	r.versions = versions
	client, err := kgo.NewClient(r.options()...)
	if err != nil {
		return err
	}
	r.client.Close()
	r.client = client
	r.admin = kadm.NewClient(client)
	return nil
}
