using Mosaik.Discovery.Gossip;
using Mosaik.Discovery.Gossip.Driver;
using Mosaik.Discovery.Protocol;
using Mosaik.Discovery.Protocol.Announcing;
using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Driver;

/// <summary>Subscribes to the network's gossip topic, and sends and receives announcements: peer entries and leave notifications.</summary>
/// <remarks>
/// A single loop reads announcements and first applies the cheap checks that need no signature verification. The remaining announcements
/// are verified in batches, subject to a rate limit, and then submitted to the catalog. Verification does not block the main discovery
/// loop. If the reader falls behind, gossip drops events to bound memory, and a catalog sync with a neighbor recovers the missed entries.
/// </remarks>
internal sealed class Announcer(DiscoveryDriver driver, IGossip gossip) : IAsyncDisposable
{
    /// <summary>The node fails after this many consecutive subscriptions close without delivering an event.</summary>
    private const int MaxConsecutiveFailures = 3;
    private const int MaxBatchSize = 256;
    private const int MaxLoggedSenders = 1_024;

    private static readonly TimeSpan LogInterval = TimeSpan.FromMinutes(1);

    private readonly CancellationTokenSource _stopSource = new();
    private readonly AnnouncementBatch _batch = new();
    private readonly PeerLogLimiter _invalidLogLimiter = new(LogInterval, MaxLoggedSenders);
    private Task _readerLoop = Task.CompletedTask;
    private Task _outboxLoop = Task.CompletedTask;
    private int _stopped;

    /// <summary>Sends the outgoing announcements from a separate loop, so that a full gossip queue never blocks discovery.</summary>
    public AnnounceOutbox Outbox { get; } = new(driver);

    /// <summary>The maximum size of an announcement, in bytes.</summary>
    public int MaxAnnouncementBytes => Outbox.Topic?.MaxContentBytes ?? Announcement.DefaultMaxLength;

    /// <summary>The current gossip neighbors; empty while the topic is not subscribed.</summary>
    public IReadOnlyCollection<PeerId> Neighbors => Outbox.Topic?.Neighbors ?? [];

    /// <summary>Subscribes to the topic, and resubscribes whenever it closes. Called when the node is online.</summary>
    public void Start()
    {
        if (Volatile.Read(ref _stopped) != 0)
            return; // the node stopped before it came online
        _outboxLoop = driver.Scheduler.Start(() => Outbox.RunAsync(_stopSource.Token));
        _readerLoop = driver.Scheduler.Start(RunAsync);
    }

    /// <summary>
    /// Broadcasts this node's leave notification, then waits for <paramref name="window"/> so that the notification can propagate.
    /// </summary>
    public async ValueTask AnnounceDepartureAsync(Departure departure, TimeSpan window, CancellationToken cancellationToken)
    {
        await Outbox.AnnounceDepartureAsync(departure, cancellationToken).ConfigureAwait(false);

        // The signal is never set. It serves as a delay that resumes on the node's scheduler.
        await new Signal(driver.Scheduler, driver.TimeProvider).WaitAsync(window, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Stops the reader and the outbox. Idempotent.</summary>
    public async ValueTask StopAsync()
    {
        if (Interlocked.Exchange(ref _stopped, 1) == 0)
            _stopSource.Cancel();
        await _readerLoop.ConfigureAwait(false);
        await _outboxLoop.ConfigureAwait(false);
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync().ConfigureAwait(false);
        _stopSource.Dispose();
    }

    private async Task RunAsync()
    {
        try
        {
            for (var failures = 0; failures < MaxConsecutiveFailures;)
            {
                var hasReceivedEvent = await RunSubscriptionAsync().ConfigureAwait(false);
                failures = hasReceivedEvent ? 0 : failures + 1;
                DiscoveryLog.TopicEnded(driver.Logger);
            }
            driver.Node.Fail("gossip", new AnnouncingFailedException(MaxConsecutiveFailures));
        }
        catch (OperationCanceledException)
        {
            // Canceled by StopAsync.
        }
        catch (Exception e)
        {
            driver.Node.Fail("announcing", e);
        }
        finally
        {
            Outbox.Topic = null;
        }
    }

    /// <summary>Subscribes and reads until the topic closes. Returns whether any event arrived.</summary>
    private async ValueTask<bool> RunSubscriptionAsync()
    {
        IGossipTopic topic;
        try
        {
            // Subscribe without bootstrap peers. DiscoveryCore chooses the peers to join, from both configured and discovered peers.
            topic = await gossip.SubscribeAsync(TopicId.FromNetworkId(driver.Node.NetworkId), [], _stopSource.Token).ConfigureAwait(false);
        }
        catch (MosaikException) when (!_stopSource.IsCancellationRequested)
        {
            return false;
        }
        using (topic)
        using (var events = topic.Events)
        {
            Outbox.Topic = topic;
            await driver.OnSubscribedAsync().ConfigureAwait(false);
            var hasReceivedEvent = false;
            while (await events.WaitToReadAsync(_stopSource.Token).ConfigureAwait(false))
            {
                hasReceivedEvent = true;
                await ReadAsync(topic, events).ConfigureAwait(false);
            }
            _stopSource.Token.ThrowIfCancellationRequested();
            return hasReceivedEvent;
        }
    }

    /// <summary>Handles the queued events. Entries are batched, and the batch is flushed before any other event to preserve order.</summary>
    private async ValueTask ReadAsync(IGossipTopic topic, GossipEvents events)
    {
        for (var i = 0; i < MaxBatchSize && events.TryRead(out var item); i++)
        {
            switch (item)
            {
                case GossipEvent.Received received:
                    await HandleAsync(received).ConfigureAwait(false);
                    break;
                case GossipEvent.NeighborUp up:
                    await FlushAsync().ConfigureAwait(false);
                    await driver.OnNeighborUpAsync(up.Peer).ConfigureAwait(false);
                    break;
                case GossipEvent.NeighborDown down:
                    await FlushAsync().ConfigureAwait(false);
                    await driver.OnNeighborDownAsync(down.Peer).ConfigureAwait(false);
                    break;
                case GossipEvent.Lagged lagged:
                    await FlushAsync().ConfigureAwait(false);
                    DiscoveryLog.GossipLagged(driver.Logger, lagged.Count);
                    await driver.OnGossipLaggedAsync(topic.Neighbors).ConfigureAwait(false);
                    break;
            }
        }
        await FlushAsync().ConfigureAwait(false);
    }

    private async ValueTask HandleAsync(GossipEvent.Received received)
    {
        var state = driver.State;
        if (Announcement.MatchesStoredEntry(received.Content, state))
            return;
        if (!Announcement.TryRead(received.Content, out var entry, out var departure))
        {
            if (Announcement.FindFutureVersion(received.Content.Span) is { } version)
                driver.ReportUnreadableVersion(received.DeliveredFrom, version, isSendersEntry: false);
            else
                LogInvalidAnnouncement(received.DeliveredFrom, "it cannot be decoded");
        }
        else if (departure is not null)
        {
            await FlushAsync().ConfigureAwait(false); // earlier entries must be applied before the departure
            await HandleDepartureAsync(departure, received.DeliveredFrom).ConfigureAwait(false);
        }
        else if (entry is { } parsedEntry)
        {
            HandleEntry(parsedEntry, received.DeliveredFrom, state);
        }
    }

    private void HandleEntry(in ParsedPeerEntry entry, PeerId sender, CatalogState state)
    {
        var rejection = Announcement.Precheck(entry, state, driver.Local.IsOwnVersion, driver.WallMs);
        // An entry that arrives directly from its author was signed recently, so an out-of-range timestamp indicates clock skew.
        if (sender == entry.Id && rejection is UpsertResult.FromFuture or UpsertResult.Outdated)
            driver.ClockSkew.CheckInBackground(sender);
        if (rejection is null or UpsertResult.Outdated && entry.Id != state.LocalId && driver.ClockSkew.ExpiresEarly(entry.Id, entry.Version))
            driver.ClockSkew.CheckInBackground(entry.Id, entry);
        if (rejection is null && !driver.EntryVerifier.TryAcquireBudget(sender)) // the rate limit for signature checks
            rejection = UpsertResult.Throttled;
        if (rejection is null)
            _batch.Add(entry, sender);
        else if (rejection is not (UpsertResult.Rejected or UpsertResult.Self)) // routine: not newer than the stored entry, or our own
            driver.RecordRejection(rejection.Value);
    }

    private async ValueTask HandleDepartureAsync(Departure departure, PeerId sender)
    {
        if (!Announcement.IsWorthVerifying(departure, driver.State, driver.WallMs) || !driver.EntryVerifier.TryAcquireBudget(sender))
            return;
        if (departure.Verify(driver.EntryVerifier.Verifier))
            await driver.ApplyDepartureAsync(departure, _stopSource.Token).ConfigureAwait(false);
        else
            LogInvalidAnnouncement(sender, "a leave notification has an invalid signature");
    }

    /// <summary>
    /// Verifies the batched entries and offers them to the catalog. If a peer's entry is invalid, the next pass tries the other entries
    /// that were batched for that peer (its fallbacks).
    /// </summary>
    private async ValueTask FlushAsync()
    {
        while (_batch.Count > 0)
            await VerifyBatchAsync().ConfigureAwait(false);
    }

    private async ValueTask VerifyBatchAsync()
    {
        HashSet<PeerId>? invalidPeers = null;
        var results = await driver.EntryVerifier.VerifyEachAsync(_batch.Entries, _stopSource.Token).ConfigureAwait(false);
        for (var i = 0; i < results.Length; i++)
        {
            if (results[i].Entry is not null)
                continue;
            (invalidPeers ??= []).Add(_batch.Entries[i].Id);
            driver.RecordRejection(UpsertResult.Invalid);
            if (_batch.Entries[i].FutureVersion is { } version)
            {
                driver.ReportUnreadableVersion(_batch.GetSender(i), version, isSendersEntry: false);
                continue;
            }
            LogInvalidAnnouncement(_batch.GetSender(i), results[i].Fault switch
            {
                EntryFault.Signature => "a peer entry has an invalid signature",
                EntryFault.TooLarge => "a peer entry is too large",
                _ => "a peer entry is malformed",
            });
        }
        _batch.AdvanceToFallbacks(invalidPeers);
        SignedPeerEntry[] verifiedEntries = [.. results.Select(static r => r.Entry).OfType<SignedPeerEntry>()];
        if (verifiedEntries.Length > 0)
            await driver.OfferAsync(verifiedEntries, EntrySource.Gossip, _stopSource.Token).ConfigureAwait(false);
    }

    /// <summary>Logs an invalid announcement, with rate limiting. The connection to the neighbor that delivered it stays open.</summary>
    private void LogInvalidAnnouncement(PeerId sender, string problem)
    {
        if (_invalidLogLimiter.TryPass(sender, driver.Now.Monotonic, out var suppressedCount))
            DiscoveryLog.InvalidAnnouncement(driver.Logger, sender, problem, suppressedCount);
    }
}
