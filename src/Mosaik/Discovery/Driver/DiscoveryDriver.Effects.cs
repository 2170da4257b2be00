using System.Collections.Immutable;
using Mosaik.Diagnostics;
using Mosaik.Discovery.Protocol;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver;

// Carrying out what the core decided, and publishing the own entry.
internal sealed partial class DiscoveryDriver
{
    private void CarryOut(DiscoveryTime now)
    {
        var effects = _core.Effects;
        if (effects.Published)
            Publish(effects.Changes, now);
        if (effects.Rtts.Count > 0)
            Hub.PostRtts(effects.Rtts);
        foreach ((_, var result) in effects.Results)
            _metrics.OnEntry(result);
        _metrics.OnDeparted(effects.SignedDepartures);
        if (effects.Recalled.Count > 0)
        {
            EndpointAddress[] recalled = [.. effects.Recalled];
            Node.UpdateAddresses((book, at) =>
            {
                foreach (var peer in recalled)
                    book.Recall(peer.Id, peer.Addresses, at);
            });
        }
        foreach (var start in effects.Syncs)
            Run(start, isBackground: true);
        foreach (var peer in effects.Probes)
            Probe(peer);
        foreach (var peer in effects.Pings)
            _tasks.Start(() => TryPingAsync(peer));
        if (effects.Withdrawn.Count > 0)
            _announcer?.Withdraw(effects.Withdrawn);
        if (effects.Joins.Count > 0)
            _announcer?.Join(effects.Joins);
        if (effects.Announce)
            _announcer?.Announce();
        if (effects.PassedOn.Count > 0)
            _announcer?.PassOn(effects.PassedOn);
        if (effects.ClockSetBy is { } setBy)
        {
            DiscoveryLog.ClockSet(Logger, TimeText.Of(setBy.Duration()), setBy > TimeSpan.Zero ? "forward" : "back");
            SignBeside(() => Local.BeginRun(WallMs));
        }
        if (effects.TwinAt is { } at)
            LookForTwin(at);
        if (effects.Twin is { } news)
            OnTwinNews(news);
        if (effects.Restamp)
            SignBeside(() => Local.Restamp(WallMs));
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
            DiscoveryLog.PingFailed(Logger, peer, e.Message); // there is another round
        }
    }

    private void Publish(IReadOnlyList<PeerChange> changes, DiscoveryTime now)
    {
        var state = _core.State;
        if (!state.Signed.IsEmpty || !state.Unsigned.IsEmpty)
            Contacts.OnPeerListed();
        KeepFormerAddresses(changes);
        Hub.Post(changes, state, published => Volatile.Write(ref _state, published));
        _metrics.SetCatalogSize(state.PeersCountAt(now.WallMs));
        foreach (var change in changes)
        {
            switch (change.Kind)
            {
                case PeerChangeKind.Added:
                    DiscoveryLog.Discovered(Logger, change.New!); // added ones have an entry
                    if (change.New!.StartedAt > _published.Entry.StartedAt) // the others were there before
                        Node.Note(new Happening(HappeningKind.Joined, change.Id));
                    break;
                case PeerChangeKind.Updated:
                    DiscoveryLog.Updated(Logger, change.New!); // so have these
                    break;
                default:
                    DiscoveryLog.Departed(Logger, change.Id);
                    Node.Note(new Happening(change.IsPurge ? HappeningKind.Forgotten : HappeningKind.Left, change.Id));
                    break;
            }
        }
    }

    /// <summary>
    /// The address book asks the catalog where a peer is. What an entry no longer says is told to the book before it is
    /// gone from there.
    /// </summary>
    private void KeepFormerAddresses(IReadOnlyList<PeerChange> changes)
    {
        foreach (var change in changes)
        {
            if (!change.ContentChanged || change.Old is not { } old)
                continue;
            TransportAddress[] former = [.. old.Address.Addresses.Except(change.New?.Address.Addresses ?? [])];
            if (former.Length > 0)
                Node.UpdateAddresses((book, now) => book.Recall(change.Id, former, now));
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
            _mailbox.TryPost(DiscoveryInput.Wake); // a full mailbox is a loop that is awake
    }

    /// <summary>Changes of the own entry within 5 ms become one version.</summary>
    private void CheckWindow(DiscoveryTime now)
    {
        if (_windowEnd is null && Interlocked.Exchange(ref _localChanged, 0) != 0)
            _windowEnd = now.Monotonic + ChangeWindow;
        if (_windowEnd is not { } end || now.Monotonic < end)
            return;
        _windowEnd = null;
        // Changes made meanwhile are signed with the others; they need no window of their own.
        Interlocked.Exchange(ref _localChanged, 0);
        SignBeside(() => Local.Sign(WallMs));
    }

    /// <summary>Signs in a task of its own; the loop hears of the result.</summary>
    private void SignBeside(Func<SignedPeerEntry> sign) => _tasks.Start(async () =>
    {
        var signed = sign();
        await TellAsync(now => OnOwnEntrySigned(signed, now)).ConfigureAwait(false);
    });

    private void OnOwnEntrySigned(SignedPeerEntry signed, DiscoveryTime now)
    {
        if (!signed.Version.IsNewerThan(_published.Version))
            return; // two of them crossed, and the later one has been published
        var contentChanged = !signed.Entry.ContentEquals(_published.Entry);
        Volatile.Write(ref _published, signed);
        Hub.PostLocal(signed.Entry, contentChanged);
        TellLength(contentChanged, now);
    }
}
