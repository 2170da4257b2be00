using System.Collections.Immutable;
using Mosaik.Diagnostics;
using Mosaik.Discovery.Protocol;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver;

// This part of the driver performs the actions (effects) that DiscoveryCore requests, and publishes this node's peer entry.
internal sealed partial class DiscoveryDriver
{
    private void ApplyEffects(DiscoveryTime now)
    {
        var effects = _core.Effects;
        if (effects.Published)
            Publish(effects.Changes, now);
        if (effects.Rtts.Count > 0)
            Hub.PostRtts(effects.Rtts);
        foreach ((_, var result) in effects.Results)
            _metrics.OnEntry(result);
        _metrics.OnDeparted(effects.SignedDepartures);
        if (effects.RestoredAddresses.Count > 0)
        {
            EndpointAddress[] recalled = [.. effects.RestoredAddresses];
            Node.UpdateAddresses((book, at) =>
            {
                foreach (var peer in recalled)
                    book.RetainSigned(peer.Id, peer.Addresses, at);
            });
        }
        foreach (var start in effects.Syncs)
            Run(start, isBackground: true);
        foreach (var peer in effects.Probes)
            Probe(peer);
        foreach (var peer in effects.Pings)
            _tasks.Start(() => TryPingAsync(peer));
        if (effects.WithdrawnJoins.Count > 0)
            _announcer?.Withdraw(effects.WithdrawnJoins);
        if (effects.Joins.Count > 0)
            _announcer?.Join(effects.Joins);
        if (effects.Announce)
            _announcer?.Announce();
        if (effects.Forwarded.Count > 0)
            _announcer?.Forward(effects.Forwarded);
        if (effects.ClockJump is { } jump)
        {
            DiscoveryLog.ClockJumped(Logger, TimeText.Of(jump.Duration()), jump > TimeSpan.Zero ? "forward" : "back");
            SignInBackground(() => Local.RestartVersion(WallMs));
        }
        if (effects.ProbeDuplicateAt is { } at)
            ProbeForDuplicate(at);
        if (effects.DuplicateNode is { } probeResult)
            OnDuplicateProbeResult(probeResult);
        if (effects.RenewVersion)
            SignInBackground(() => Local.RenewVersion(WallMs));
        effects.Clear();
    }

    private async Task TryPingAsync(PeerId peer)
    {
        try
        {
            await Ping.RunAsync(this, peer, Node.Termination).ConfigureAwait(false);
        }
        catch (Exception e) when (e is MosaikException or OperationCanceledException)
        {
            DiscoveryLog.PingFailed(Logger, peer, e.Message); // retried in the next round
        }
    }

    private void Publish(IReadOnlyList<PeerChange> changes, DiscoveryTime now)
    {
        var state = _core.State;
        if (!state.Signed.IsEmpty || !state.Unsigned.IsEmpty)
            InitialSync.OnPeerListed();
        KeepFormerAddresses(changes);
        Hub.Post(changes, state, published => Volatile.Write(ref _state, published));
        _metrics.SetCatalogSize(state.PeersCountAt(now.WallMs));
        foreach (var change in changes)
        {
            switch (change.Kind)
            {
                case PeerChangeKind.Added:
                    DiscoveryLog.Discovered(Logger, change.New!); // not null for Added
                    if (change.New!.StartedAt > _published.Entry.StartedAt) // only peers that started after this node count as joining
                        Node.RecordEvent(new NodeEvent(NodeEventKind.Joined, change.Id));
                    break;
                case PeerChangeKind.Updated:
                    DiscoveryLog.Updated(Logger, change.New!); // not null for Updated
                    break;
                default:
                    DiscoveryLog.Departed(Logger, change.Id);
                    Node.RecordEvent(new NodeEvent(change.IsPurge ? NodeEventKind.Forgotten : NodeEventKind.Left, change.Id));
                    break;
            }
        }
    }

    /// <summary>
    /// Saves the addresses that are no longer in a peer's catalog entry to the address book. The address book reads current addresses
    /// directly from the catalog, so it would otherwise lose these addresses immediately.
    /// </summary>
    private void KeepFormerAddresses(IReadOnlyList<PeerChange> changes)
    {
        foreach (var change in changes)
        {
            if (!change.ContentChanged || change.Old is not { } old)
                continue;
            TransportAddress[] former = [.. old.Address.Addresses.Except(change.New?.Address.Addresses ?? [])];
            if (former.Length > 0)
                Node.UpdateAddresses((book, now) => book.RetainSigned(change.Id, former, now));
        }
    }

    private ImmutableArray<TransportAddress> AddressesInCatalog(PeerId peer)
    {
        var state = State;
        var entry = state.Signed.TryGetValue(peer, out var signed) ? signed.Entry
            : state.Unsigned.TryGetValue(peer, out var unsigned) ? unsigned.Entry
            : null;
        return entry?.Address.Addresses ?? [];
    }

    private void OnLocalChanged()
    {
        if (Interlocked.Exchange(ref _localChanged, 1) == 0)
            _mailbox.TryPost(DiscoveryInput.Wake); // if the mailbox is full, the loop is already awake
    }

    /// <summary>Signs the local entry 5 ms after its first unsigned change, so that a burst of changes produces one new version.</summary>
    private void FlushLocalChangesIfDue(DiscoveryTime now)
    {
        if (_windowEnd is null && Interlocked.Exchange(ref _localChanged, 0) != 0)
            _windowEnd = now.Monotonic + ChangeWindow;
        if (_windowEnd is not { } end || now.Monotonic < end)
            return;
        _windowEnd = null;
        // Clear the flag again, because the new signature also covers the changes that were made during the 5 ms window.
        Interlocked.Exchange(ref _localChanged, 0);
        SignInBackground(() => Local.Sign(WallMs));
    }

    /// <summary>Signs the local entry in a background task, then publishes the result on the discovery loop.</summary>
    private void SignInBackground(Func<SignedPeerEntry> sign) => _tasks.Start(async () =>
    {
        var signed = sign();
        await PostAsync(now => OnLocalEntrySigned(signed, now)).ConfigureAwait(false);
    });

    private void OnLocalEntrySigned(SignedPeerEntry signed, DiscoveryTime now)
    {
        if (!signed.Version.IsNewerThan(_published.Version))
            return; // a concurrent task has already published a later version
        var contentChanged = !signed.Entry.ContentEquals(_published.Entry);
        Volatile.Write(ref _published, signed);
        Hub.PostLocal(signed.Entry, contentChanged);
        ReportPublishedEntry(contentChanged, now);
    }
}
