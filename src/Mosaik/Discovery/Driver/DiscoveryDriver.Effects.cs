using System.Collections.Immutable;
using Mosaik.Diagnostics;
using Mosaik.Discovery.Protocol;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver;

// Performs the actions (effects) that DiscoveryCore, the I/O-free membership state machine, requests. Each node describes itself in a
// signed, versioned peer entry and gossips it; the catalog holds the entries of all known peers. This part also signs this node's entry
// (Local) and posts changes to local subscribers (Hub). A "duplicate" is another process that uses this node's id.
internal sealed partial class DiscoveryDriver
{
    private void ApplyEffects(DiscoveryTime now)
    {
        // Publish what has changed in the catalog.
        var effects = _core.Effects;
        ApplyLayout(effects); // first, so that a new peer can read this node's entry by the time that any subscriber contacts it
        if (effects.HasNewSnapshot)
            PublishCatalog(effects.Changes, now);
        if (effects.RttChanges.Count > 0)
            Hub.PostRttChanges(effects.RttChanges);
        foreach (var result in effects.UpsertResults)
            _metrics.RecordUpsertResult(result);
        _metrics.OnDeparted(effects.RemovedSignedCount);

        // Before missing peers are dialed, put their last known addresses back into the address book.
        if (effects.RestoredAddresses.Count > 0)
        {
            EndpointAddress[] restoredAddresses = [.. effects.RestoredAddresses];
            Node.UpdateAddresses((book, at) =>
            {
                foreach (var peer in restoredAddresses)
                    book.RetainSigned(peer.Id, peer.Addresses, at);
            });
        }

        // Contact peers directly.
        foreach (var catalogSync in effects.CatalogSyncs)
            Run(catalogSync, isBackground: true);
        foreach (var peer in effects.RttProbes)
            StartRttProbe(peer);
        foreach (var peer in effects.Pings)
            _tasks.Start(() => Ping.TryRunAsync(this, peer, Node.Termination)); // a failed ping is retried in the next round

        // Queue gossip. A join asks a peer to become a gossip neighbor, and Announce broadcasts this node's entry.
        if (effects.CanceledJoins.Count > 0)
            _announcer?.Outbox.CancelJoins(effects.CanceledJoins);
        if (effects.Joins.Count > 0)
            _announcer?.Outbox.Join(effects.Joins);
        if (effects.Announce)
            _announcer?.Outbox.Announce();
        if (effects.EntriesToForward.Count > 0)
            _announcer?.Outbox.Forward(effects.EntriesToForward);

        // Maintain this node's own entry and identity.
        if (effects.ClockJump is { } jump)
        {
            DiscoveryLog.ClockJumped(Logger, TimeText.Format(jump.Duration()), jump > TimeSpan.Zero ? "forward" : "back");
            SignInBackground(() => Local.ResetVersionAfterClockJump(WallMs));
        }
        if (effects.DuplicateProbeAddresses is { } probeAddresses)
            ProbeForDuplicate(probeAddresses);
        if (effects.DuplicateNode is { } probeResult)
            OnDuplicateProbeResult(probeResult);
        if (effects.RenewVersion) // a keep-alive: the same content with a new version
            SignInBackground(() => Local.RenewVersion(WallMs));
        effects.Clear();
    }

    private void PublishCatalog(IReadOnlyList<PeerChange> changes, DiscoveryTime now)
    {
        var state = _core.State;
        if (!state.SignedEntries.IsEmpty || !state.UnsignedEntries.IsEmpty)
            InitialSync.OnPeerListed(); // records that the catalog has had at least one peer
        RetainFormerAddresses(changes);
        Hub.Post(changes, state, newState => Volatile.Write(ref _state, newState)); // sets _state and notifies subscribers atomically
        _metrics.SetCatalogSize(state.CountPeers(now.WallMs));
        foreach (var change in changes)
        {
            if (change.NewEntry is not null)
                Node.RetrySilentPeer(change.Id); // only a running peer publishes entries
            switch (change.Kind)
            {
                case PeerChangeKind.Added:
                    DiscoveryLog.Discovered(Logger, change.NewEntry!); // not null for Added
                    if (change.NewEntry!.StartedAt > _publishedEntry.Entry.StartedAt) // only peers that started after this node count as joining
                        Node.RecordEvent(new NodeEvent(NodeEventKind.Joined, change.Id));
                    break;
                case PeerChangeKind.Updated:
                    DiscoveryLog.Updated(Logger, change.NewEntry!); // not null for Updated
                    break;
                default:
                    DiscoveryLog.Departed(Logger, change.Id);
                    Node.RecordEvent(new NodeEvent(change.IsExpiry ? NodeEventKind.Forgotten : NodeEventKind.Left, change.Id));
                    break;
            }
        }
    }

    /// <summary>
    /// Saves the addresses that are no longer in a peer's catalog entry to the address book. The address book reads current addresses
    /// directly from the catalog, so it would otherwise lose these addresses immediately.
    /// </summary>
    private void RetainFormerAddresses(IReadOnlyList<PeerChange> changes)
    {
        foreach (var change in changes)
        {
            if (!change.ContentChanged || change.OldEntry is not { } oldEntry)
                continue;
            TransportAddress[] formerAddresses = [.. oldEntry.Address.Addresses.Except(change.NewEntry?.Address.Addresses ?? [])];
            if (formerAddresses.Length > 0)
                Node.UpdateAddresses((book, now) => book.RetainSigned(change.Id, formerAddresses, now));
        }
    }

    private ImmutableArray<TransportAddress> GetCatalogAddresses(PeerId peer)
    {
        var state = State;
        if (state.SignedEntries.TryGetValue(peer, out var signedEntry))
            return signedEntry.Entry.Address.Addresses;
        return state.UnsignedEntries.TryGetValue(peer, out var unsignedEntry) ? unsignedEntry.Entry.Address.Addresses : [];
    }

    private void OnLocalEntryChanged()
    {
        if (Interlocked.Exchange(ref _localEntryChanged, 1) == 0)
            _mailbox.TryPost(DiscoveryInput.Wake); // if the mailbox is full, the loop is already awake
    }

    /// <summary>Signs the local entry 5 ms after its first unsigned change, so that a burst of changes produces one new version.</summary>
    /// <remarks>Each version lists all groups, so a node that opens or closes many groups paces its versions. The traffic would otherwise be quadratic.</remarks>
    private void FlushLocalChangesIfDue(DiscoveryTime now)
    {
        if (_signingDeadline is null && Interlocked.Exchange(ref _localEntryChanged, 0) != 0)
            _signingDeadline = TimeMath.Max(now.Monotonic + LocalEntryDebounceDelay, ChangesManyGroups() ? _nextGroupChangeAt : TimeSpan.Zero);
        if (_signingDeadline is not { } deadline || now.Monotonic < deadline)
            return;
        _signingDeadline = null;
        if (ChangesManyGroups())
            _nextGroupChangeAt = now.Monotonic + (Local.Entry.Layout.Groups.Count * PacingPerGroup);
        // Clear the flag again, because the new signature also covers the changes that were made during the 5 ms window.
        Interlocked.Exchange(ref _localEntryChanged, 0);
        SignInBackground(() => Local.Sign(WallMs));
    }

    private bool ChangesManyGroups() => Local.Entry.Layout.Groups.Count is > MaxUnpacedGroups and var count && count != _publishedEntry.Entry.Layout.Groups.Count;

    /// <summary>Signs the local entry in a background task, then publishes the result on the discovery loop.</summary>
    private void SignInBackground(Func<SignedPeerEntry> sign) => _tasks.Start(async () =>
    {
        var signedEntry = sign();
        await PostAsync(now => OnLocalEntrySigned(signedEntry, now)).ConfigureAwait(false);
    });

    private void OnLocalEntrySigned(SignedPeerEntry signedEntry, DiscoveryTime now)
    {
        if (!signedEntry.Version.IsNewerThan(_publishedEntry.Version))
            return; // a concurrent task has already published a later version
        var contentChanged = !signedEntry.Entry.ContentEquals(_publishedEntry.Entry);
        var affectsAccess = contentChanged && !WithoutConsumers(signedEntry).ContentEquals(WithoutConsumers(_publishedEntry));
        Volatile.Write(ref _publishedEntry, signedEntry);
        Hub.PostLocalEntryChanged(signedEntry.Entry, contentChanged, affectsAccess);
        ReportPublishedEntry(contentChanged, now); // notifies the core, and warns if the entry is too large for gossip

        // Opening a consumer must not reset the backoff of the subscriptions that producers have refused.
        static PeerEntry WithoutConsumers(SignedPeerEntry signed) => signed.Entry
            .RemoveTicketsOf(DateTimeOffset.UnixEpoch, Descriptions.ConsumersClass).RemoveTicketsOf(DateTimeOffset.UnixEpoch, Descriptions.SubscriptionsClass);
    }
}
