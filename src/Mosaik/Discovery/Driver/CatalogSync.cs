using Mosaik.Diagnostics;
using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Discovery.Protocol.Syncing;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver;

/// <summary>
/// Implements the catalog sync, in which two nodes exchange snapshots of their catalogs. A catalog is a node's membership list. It holds
/// one signed, versioned entry per known peer.
/// </summary>
/// <remarks>
/// <para>The initiator connects, sends its snapshot and receives the responder's snapshot. It then checks the network id, merges the
/// entries and closes the link (the connection).</para>
/// <para>The responder receives the snapshot and checks the network id. It captures its own snapshot, merges the received entries, sends the
/// snapshot and waits for the close. Because it merges before it sends, both catalogs are up to date when the initiator finishes.</para>
/// <para>A sync is limited to 64 MiB per frame, 10 s without progress, and 60 s in total. Entries are accepted or rejected individually. If
/// the entry list cannot be parsed, the whole snapshot is rejected as a protocol violation.</para>
/// <para>A <i>scan</i> parses a received snapshot and selects the entries whose signatures are worth verifying. The sender's network id and
/// clock time are read from the sender's own entry.</para>
/// </remarks>
internal static class CatalogSync
{
    private static readonly TimeSpan TotalTimeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan StallTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan CloseTimeout = TimeSpan.FromSeconds(5);

    /// <summary>Runs the initiator's side of a sync. The peer's addresses are taken from the address book.</summary>
    /// <exception cref="DiscoveryException">
    /// The sync failed. If the error is <see cref="DiscoveryError.ClocksDiffer"/>, both catalogs were merged anyway.
    /// </exception>
    public static async ValueTask InitiateAsync(DiscoveryDriver driver, SyncStart start, CancellationToken cancellationToken)
    {
        // An unknown peer may read only one layout of entries, and so may a known peer that has just been rolled back.
        var readsBothLayouts = driver.State.SignedEntries.GetValueOrDefault(start.Peer) is { Entry.Layout.ReadsBothLayouts: true };
        PeerEntryLayout? peer;
        try
        {
            peer = await ExchangeAsync(driver, start, readsBothLayouts, cancellationToken).ConfigureAwait(false);
        }
        catch (LinkException e) when (e.RemoteCode == CloseCode.ProtocolViolation && !driver.Options.Gossip.EmulatesRust)
        {
            peer = await FindLayoutAsync(driver, start, cancellationToken).ConfigureAwait(false);
            if (peer is null)
                throw;
        }
        if (peer is not { } layout)
            return;

        // The catalog has been offered the peer's entry, so this node has adopted the peer's layout if it can.
        if (layout.CanRead(driver.Layout) && await ExchangeAsync(driver, start, readsBothLayouts: false, cancellationToken).ConfigureAwait(false) is null)
            return;
        await CheckClockAsync(driver, start.Peer, layout.Version, cancellationToken).ConfigureAwait(false);
        var fault = driver.Node.Faults.Current.FirstOrDefault(f => f.IsVersionFault && f.Peer == start.Peer);
        throw DiscoveryException.IncompatibleVersion(start.Peer, (fault ?? new ContactFault(ContactFaultKind.OtherLayout, $"{start.Peer:S}")).Describe());
    }

    /// <summary>Fetches the entry of a peer that has rejected a snapshot. A ping request is empty, so every version can read it.</summary>
    private static async ValueTask<PeerEntryLayout?> FindLayoutAsync(DiscoveryDriver driver, SyncStart start, CancellationToken cancellationToken)
    {
        try
        {
            var entry = (await Ping.RunAsync(driver, start.Peer, cancellationToken).ConfigureAwait(false)).Entry;
            await driver.OfferAsync([entry], EntrySource.FromOutboundSync(start.SyncId), cancellationToken).ConfigureAwait(false);
            return entry.Entry.Layout;
        }
        catch (DiscoveryException e) when (e.RemoteNetwork is { } network)
        {
            throw ReportAndCreateDifferentNetworkError(driver, start.Peer, network);
        }
        catch (MosaikException e) when (e is not (DiscoveryException { Error: DiscoveryError.IncompatibleVersion } or NetworkClosedException))
        {
            DiscoveryLog.PingFailed(driver.Logger, start.Peer, e.Message);
            return null;
        }
    }

    /// <summary>Exchanges snapshots once. Returns the peer's layout if the peer cannot have read this node's snapshot, and otherwise null.</summary>
    private static async ValueTask<PeerEntryLayout?> ExchangeAsync(
        DiscoveryDriver driver, SyncStart start, bool readsBothLayouts, CancellationToken cancellationToken)
    {
        var link = await driver.Node
            .OpenLinkAsync(WireProtocol.Sync, start.Peer, driver.Node.Termination, cancellationToken).ConfigureAwait(false);
        await using (link.ConfigureAwait(false))
        {
            using var deadline = StartDeadline(driver, start.Peer, cancellationToken);
            if (!await driver.TryBeginSendingSnapshotAsync(start.SyncId, deadline.Token).ConfigureAwait(false))
            {
                await CloseAsync(link).ConfigureAwait(false);
                return null; // the sync is retried later, so that a seed node is not overloaded by all nodes at once
            }

            // An observer (a read-only node) sends only its own entry. Sending its whole catalog could change which nodes the peer knows.
            var snapshot = driver.Options.IsObserver
                ? CatalogSnapshot.FromSorted([driver.Local.SignAsObserver()])
                : CreateSnapshot(driver, driver.Catalog, start.Peer, readsBothLayouts);
            await link.SendAsync(snapshot, CatalogSnapshot.Codec.Instance, deadline).ConfigureAwait(false);
            deadline.StartStep(); // restarts the stall timeout
            SnapshotScan scan;
            try
            {
                scan = ScanSnapshot(driver, link, await link.ReceiveAsync(deadline).ConfigureAwait(false));
            }
            catch (LinkException e) when (e.RemoteCode == CloseCode.DifferentNetwork)
            {
                throw ReportAndCreateDifferentNetworkError(driver, start.Peer, network: default); // the peer's network id is unknown
            }
            if (scan.SenderNetwork is { } network && network != driver.Node.NetworkId)
            {
                await CloseAsync(link).ConfigureAwait(false);
                throw ReportAndCreateDifferentNetworkError(driver, start.Peer, network);
            }
            var changedCount = await MergeAsync(driver, scan, start.Peer, EntrySource.FromOutboundSync(start.SyncId), deadline).ConfigureAwait(false);

            // Only an observer has a poller. It receives no gossip, so it detects departed nodes by their absence from the snapshot.
            driver.Poller?.OnCatalogDownloaded(start.Peer, scan.ListedPeers.ToHashSet());
            if (link.Rtt is { } rtt)
                driver.RecordRttSample(start.Peer, rtt);
            DiscoveryLog.Synced(driver.Logger, start.Peer, changedCount, scan.UnchangedCount);
            await CloseAsync(link).ConfigureAwait(false);
            if (scan.SenderLayout is { } layout && !snapshot.IsReadableBy(layout))
                return layout; // an unsupported .NET release responds anyway
            if (scan is { IsFromObserver: false, SenderVersion: { } version })
                await CheckClockAsync(driver, start.Peer, version, cancellationToken).ConfigureAwait(false);
            return null;
        }
    }

    // A version contains the sender's wall clock time. If that suggests clock skew, confirm it with a measurement.
    private static async ValueTask CheckClockAsync(DiscoveryDriver driver, PeerId peer, PeerVersion version, CancellationToken cancellationToken)
    {
        if (driver.ClockSkew.IsSuspect(peer, version) && await driver.ClockSkew.MeasureAsync(peer, cancellationToken).ConfigureAwait(false) is { } skew)
            throw DiscoveryException.ClocksDiffer(peer, skew, driver.ClockSkew.Tolerance);
    }

    /// <summary>Runs the responder's side of a sync.</summary>
    public static async ValueTask ServeAsync(DiscoveryDriver driver, Link link, CancellationToken termination)
    {
        var isCompleted = false;
        try
        {
            // A sync started by an observer is not reported as completed, because an observer is not a member of the network.
            if (await RespondAsync(driver, link, termination).ConfigureAwait(false) is { } scan)
                isCompleted = await WaitForCloseAsync(driver, link, termination).ConfigureAwait(false) && !scan.IsFromObserver;
        }
        finally
        {
            await driver.OnInboundSyncFinishedAsync(link.RemoteId, isCompleted).ConfigureAwait(false);
        }
        if (link.Rtt is { } rtt)
            driver.RecordRttSample(link.RemoteId, rtt);
    }

    /// <summary>Merges the peer's snapshot and sends the local snapshot. Returns null if the peer is refused for its network or layout.</summary>
    private static async ValueTask<SnapshotScan?> RespondAsync(DiscoveryDriver driver, Link link, CancellationToken termination)
    {
        var peer = link.RemoteId;
        using var deadline = StartDeadline(driver, peer, termination);
        var scan = ScanSnapshot(driver, link, await link.ReceiveAsync(deadline).ConfigureAwait(false));
        if (scan.SenderNetwork is { } network && network != driver.Node.NetworkId)
        {
            DiscoveryLog.DifferentNetwork(driver.Logger, peer);
            await link.CloseAsync(CloseCode.DifferentNetwork).ConfigureAwait(false);
            return null;
        }

        // Capture the catalog before merging, so that the received entries are not echoed. The merge may change this node's layout.
        var catalog = driver.Catalog;
        var changedCount = await MergeAsync(driver, scan, peer, EntrySource.FromInboundSync(peer), deadline)
            .ConfigureAwait(false);
        if (catalog.Local.Entry.Layout.Kind != driver.Layout)
            catalog = driver.CreateCatalog(catalog.State);

        // If the peer omitted its own entry, its network is unknown, so send it only this node's entry.
        var snapshot = scan.SenderLayout is { } layout
            ? CreateSnapshot(driver, catalog, peer, layout.ReadsBothLayouts)
            : CatalogSnapshot.FromSorted([GetLocalEntry(driver, catalog)]);
        var isReadable = scan.SenderLayout?.CanRead(catalog.Local.Entry.Layout.Kind) != false;
        if (isReadable)
        {
            deadline.StartStep();
            await link.SendAsync(snapshot, CatalogSnapshot.Codec.Instance, deadline).ConfigureAwait(false);
            DiscoveryLog.Served(driver.Logger, peer, changedCount, scan.UnchangedCount);
        }
        else
        {
            if (scan.IsFromObserver)
                driver.OnObserverRefused(peer);
            link.Abort(CloseCode.ProtocolViolation);
        }
        if (scan is { IsFromObserver: false, SenderVersion: { } version } && driver.ClockSkew.IsSuspect(peer, version))
            driver.ClockSkew.CheckInBackground(peer);
        return isReadable ? scan : null;
    }

    /// <summary>Waits for the peer to close the link after the last message. Returns false if the peer does not close it within 5 s.</summary>
    public static async ValueTask<bool> WaitForCloseAsync(DiscoveryDriver driver, Link link, CancellationToken termination)
    {
        using var deadline = new Deadline(driver.TimeProvider, CloseTimeout, "Closing the link", link.RemoteId, stallTimeout: null, termination);
        try
        {
            await link.WaitClosedAsync(deadline.Token).ConfigureAwait(false);
            return true;
        }
        catch (OperationCanceledException) when (deadline.IsExpired)
        {
            return false; // the caller drops the link
        }
    }

    private static Deadline StartDeadline(DiscoveryDriver driver, PeerId peer, CancellationToken cancellationToken) =>
        new(driver.TimeProvider, TotalTimeout, "The catalog sync", peer, StallTimeout, cancellationToken);

    /// <summary>
    /// Builds the snapshot to send. Entries that arrived with a timestamp in the future are omitted, because forwarding them would keep
    /// them from expiring after their nodes stop. The recipient's own entry is always included. That entry may date from before the
    /// recipient restarted, in which case the recipient needs its version in order to publish a higher one.
    /// </summary>
    private static CatalogSnapshot CreateSnapshot(DiscoveryDriver driver, Catalog catalog, PeerId recipient, bool readsBothLayouts)
    {
        var localEntry = GetLocalEntry(driver, catalog);
        var entries = catalog.AllSigned
            .Where(e => !catalog.State.WasFutureDated(e) || e.Id == catalog.LocalId || e.Id == recipient)
            .Select(e => e.Id == localEntry.Id ? localEntry : e)
            .Where(e => readsBothLayouts || e.Entry.Layout.Kind == localEntry.Entry.Layout.Kind);
        return CatalogSnapshot.CreateWithinLimit([.. entries], localEntry, WireProtocol.Sync.MaxInboundPayload, driver.Random);
    }

    private static SignedPeerEntry GetLocalEntry(DiscoveryDriver driver, Catalog catalog) =>
        driver.Options.IsObserver ? driver.Local.SignAsObserver() : catalog.Local;

    private static SnapshotScan ScanSnapshot(DiscoveryDriver driver, Link link, ReadOnlyMemory<byte> payload)
    {
        if (!SnapshotScan.TryScan(payload, driver.State, driver.Local.IsOwnVersion, link.RemoteId, driver.WallMs, out var scan, out var error))
            throw link.Receiver.AbortUndecodable(error);
        if (driver.Options.Gossip.EmulatesRust && scan.Candidates.Exists(entry => entry.Layout.Kind != driver.Layout))
            throw link.Receiver.AbortUndecodable(new DecodeError("an entry has another layout", 0));
        return scan;
    }

    private static async ValueTask<int> MergeAsync(
        DiscoveryDriver driver, SnapshotScan scan, PeerId sender, EntrySource source, Deadline deadline)
    {
        try
        {
            (var verifiedEntries, var invalidEntries) =
                await driver.EntryVerifier.VerifyWithFaultsAsync(scan.Candidates, deadline.Token).ConfigureAwait(false);
            driver.RecordRejectedEntries(sender, scan.Rejections, invalidEntries);

            // The catalog accepts or rejects each offered entry.
            var results = verifiedEntries.Count == 0
                ? []
                : await driver.OfferAsync(verifiedEntries, source, deadline.Token).ConfigureAwait(false);
            ReportUnreadableEntries(driver, scan, sender, verifiedEntries);
            return results.Count(static r => r is UpsertResult.New or UpsertResult.Updated);
        }
        catch (OperationCanceledException e) when (deadline.IsExpired)
        {
            throw deadline.ToException(e);
        }
    }

    /// <summary>Reports the entries of future releases that could not be read. The sync fails if the sender's own entry is among them.</summary>
    private static void ReportUnreadableEntries(DiscoveryDriver driver, SnapshotScan scan, PeerId sender, List<SignedPeerEntry> verifiedEntries)
    {
        var misreadEntries = scan.Candidates.Where(static e => e.FutureVersion is not null)
            .ExceptBy(verifiedEntries.Select(static e => e.Id), static e => e.Id).ToList();
        if ((scan.UnreadableVersion ?? misreadEntries.Select(static e => e.FutureVersion).FirstOrDefault()) is not { } version)
            return;
        var isSendersEntry = scan.SenderLayout is null || misreadEntries.Exists(e => e.Id == sender);
        var error = driver.ReportUnreadableVersion(sender, version, isSendersEntry);
        if (isSendersEntry)
            throw error;
    }

    /// <summary>Closes the link after a complete exchange, ignoring link errors.</summary>
    private static async ValueTask CloseAsync(Link link)
    {
        try
        {
            await link.CloseAsync(CloseCode.Success).ConfigureAwait(false);
        }
        catch (LinkException)
        {
            // The peer closed first, after all data was received.
        }
    }

    private static DiscoveryException ReportAndCreateDifferentNetworkError(DiscoveryDriver driver, PeerId peer, NetworkId network)
    {
        driver.Node.RecordEvent(new NodeEvent(NodeEventKind.OtherNetwork, peer));
        driver.Node.Faults.Report(new ContactFault(ContactFaultKind.DifferentNetwork, driver.Node.PathTo(peer)?.ToString() ?? $"{peer:S}") { Peer = peer });
        return DiscoveryException.DifferentNetwork(driver.Node.NetworkId, network);
    }
}
