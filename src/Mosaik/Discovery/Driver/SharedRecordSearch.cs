using System.Collections.Immutable;
using Microsoft.Extensions.Logging;
using Mosaik.Discovery.Protocol.Bootstrap;
using Mosaik.Mainline;
using Mosaik.Mainline.Driver;
using Mosaik.Mainline.Protocol;
using Mosaik.Networking;
using Mosaik.Primitives;
using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Discovery.Driver;

/// <summary>
/// DHT discovery through the <see cref="SharedRecord"/>, a single DHT item that lists some of the network's nodes. This class polls the
/// record for peers, and periodically adds this node to it. An observer (a read-only node) never publishes itself.
/// </summary>
internal sealed class SharedRecordSearch(LocalNode node, DiscoveryDriver discovery, DhtOptions options, ILogger logger)
    : DhtSearch(node, discovery, options, logger)
{
    private const int MaxPublishAttempts = 11;
    private const int LargeNetworkPeerCount = 24; // above this peer count, nodes randomly skip publishing to a full record
    private const uint TimeToLiveSeconds = 900;

    private static readonly TimeSpan MaxInitialDelay = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan MinPublishInterval = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan FailureRetryDelay = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan ConflictRetryDelay = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan MaxSleep = TimeSpan.FromSeconds(5); // the interval for checking for lost neighbors and address changes

    private readonly SharedRecord _record = new(node.RecordIds[0]);
    private readonly SharedRecord[] _otherRecords = [.. node.RecordIds.Skip(1).Select(static id => new SharedRecord(id))]; // only read
    private readonly DhtPollBackoff _backoff = new(discovery.Options.DhtPollInterval, options.Random.NextDouble);

    protected override async Task SearchAsync(DhtNode dht)
    {
        var nextPollAt = Node.Now;
        var nextPublishAt = Node.Now + (MaxInitialDelay * Options.Random.NextDouble());
        var earliestRepublishAt = TimeSpan.MaxValue; // never, until the first attempt to publish
        var publishedAddresses = ImmutableArray<TransportAddress>.Empty;
        var wasIsolated = true;
        while (true)
        {
            if (IsIsolated && !wasIsolated)
                nextPollAt = Node.Now; // poll immediately after losing the last neighbor
            wasIsolated = IsIsolated;
            var addresses = Discovery.Options.IsObserver ? [] : DhtAddressCodec.SelectForPublishing(Node.Address);
            if (!addresses.SequenceEqual(publishedAddresses))
                nextPublishAt = Min(nextPublishAt, earliestRepublishAt); // publish changed addresses as soon as allowed

            if (Node.Now >= nextPollAt)
            {
                var (entries, hasFoundPeer) = await PollAsync(dht).ConfigureAwait(false);
                nextPollAt = Node.Now + _backoff.GetNextDelay(IsIsolated, hasFoundPeer);
                var wasRemovedByAnotherWriter = !publishedAddresses.IsEmpty && entries.All(e => e.Peer != Node.Id);
                if (wasRemovedByAnotherWriter && (IsIsolated || !_record.IsFull(entries)))
                    nextPublishAt = Min(nextPublishAt, earliestRepublishAt);
                WarnIfUnreachable(dht);
                if (addresses.IsEmpty || !publishedAddresses.IsEmpty || dht.KnownNodeCount == 0)
                    OnRoundFinished();
            }

            if (Node.Now >= nextPublishAt && addresses.Length > 0)
            {
                if (publishedAddresses.IsEmpty)
                    nextPollAt = Node.Now; // reads the record back, which shows a node that has published at the same time
                earliestRepublishAt = Node.Now + MinPublishInterval;
                publishedAddresses = addresses;
                var hasSucceeded = await PublishAsync(dht, addresses).ConfigureAwait(false);
                var interval = Discovery.Options.DhtPublishInterval;
                var publishDelay = hasSucceeded ? interval : Min(interval, FailureRetryDelay);
                nextPublishAt = Node.Now + DhtPollBackoff.AddJitter(publishDelay, Options.Random.NextDouble);
            }

            var wakeAt = addresses.Length > 0 ? Min(nextPollAt, nextPublishAt) : nextPollAt;
            await PauseAsync(Min(wakeAt - Node.Now, MaxSleep)).ConfigureAwait(false);
        }
    }

    /// <summary>Reads the records and contacts their nodes. Returns the entries of its own record, and whether any peer is new or has a new address.</summary>
    private async ValueTask<(IReadOnlyList<RecordEntry> Entries, bool HasFound)> PollAsync(DhtNode dht)
    {
        var results = await Task.WhenAll(_otherRecords.Prepend(_record).Select(async record =>
        {
            var item = await dht.GetMostRecentAsync(record.Key.PeerId.ToByteArray(), ShutdownToken).ConfigureAwait(false);
            return item is null ? [] : record.Read(item.Value.Span) ?? [];
        })).ConfigureAwait(false);
        var hasFoundPeer = ContactPeers(results[0]);
        return (results[0], ContactPeers(results.Skip(1).SelectMany(static entries => entries), isInOtherRecord: true) || hasFoundPeer);
    }

    /// <summary>Adds this node to the record with compare-and-swap, rereading the record after each conflict.</summary>
    /// <returns>False if publishing failed and should be retried soon.</returns>
    private async ValueTask<bool> PublishAsync(DhtNode dht, ImmutableArray<TransportAddress> addresses)
    {
        for (var attempt = 0; attempt < MaxPublishAttempts; attempt++)
        {
            var storedItem = await dht.GetMostRecentAsync(_record.Key.PeerId.ToByteArray(), ShutdownToken).ConfigureAwait(false);
            var entries = storedItem is null ? [] : _record.Read(storedItem.Value.Span) ?? [];
            ContactPeers(entries);
            var peerCount = Discovery.State.CountPeers(Discovery.WallMs);
            if (GetNextSequence(storedItem?.Sequence) is not { } sequence)
                return false; // the stored sequence number is at its maximum, so the record cannot be replaced
            // ReduceTimeToLive ages the entries, and drops the expired ones and this node's own. Sequence numbers are write times in
            // microseconds, so their difference is the elapsed time.
            var otherEntries = SharedRecord.ReduceTimeToLive(entries, Node.Id, sequence, storedItem?.Sequence ?? sequence);
            var isFullOfOtherNodes = otherEntries.Count == entries.Count && _record.IsFull(otherEntries);
            var maySkip = isFullOfOtherNodes && !IsIsolated && peerCount > LargeNetworkPeerCount;
            if (maySkip && Options.Random.NextDouble() < 1 - ((double)LargeNetworkPeerCount / peerCount))
                return true; // so only about LargeNetworkPeerCount nodes publish, however large the network is

            // The record's size is limited, so Add chooses how many of the addresses to list, and may evict other entries.
            RecordEntry CreateLocalEntry(int addressCount) => RecordEntry.Create(Node.Id, TimeToLiveSeconds, peerCount, addresses.Take(addressCount));
            var mergedEntries = _record.Add(otherEntries, CreateLocalEntry, addresses.Length, Options.Random, out var evictedEntries);
            ContactPeers(evictedEntries); // these nodes can no longer be found through the record

            // Every node that knows the network name and its key can derive the signing key.
            var item = MutableItem.Sign(_record.Key.ExportSeed(), _record.Write(mergedEntries), sequence);
            var result = await dht.PutAsync(item, storedItem?.Sequence, ShutdownToken).ConfigureAwait(false);
            DiscoveryLog.PublishedInDht(Logger, mergedEntries.Count, result);
            if (result is not (PutResult.CasMismatch or PutResult.NotMostRecent or PutResult.Conflict))
                return result == PutResult.Stored;
            await PauseAsync(DhtPollBackoff.AddJitter(ConflictRetryDelay, Options.Random.NextDouble)).ConfigureAwait(false);
        }

        return false;
    }

    private bool ContactPeers(IEnumerable<RecordEntry> entries, bool isInOtherRecord = false)
    {
        var hasNewPeer = false;
        foreach (var entry in entries)
            hasNewPeer |= ContactPeer(new EndpointAddress(entry.Peer, entry.Addresses), isInOtherRecord);
        return hasNewPeer;
    }
}
