using Microsoft.Extensions.Logging;
using Mosaik.Discovery.Protocol.Bootstrap;
using Mosaik.Discovery.Protocol.Rust;
using Mosaik.Mainline;
using Mosaik.Mainline.Driver;
using Mosaik.Mainline.Protocol;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver.Rust;

/// <summary>
/// DHT discovery that is compatible with Rust <c>mosaik</c>. The network has 16 DHT records, called slots, that each hold one node's
/// address (<see cref="SlotRecord"/>). This class contacts the listed nodes, and writes this node's address to a slot that is empty or
/// lists an unresponsive node. Every node can write every slot, because the slots' signing keys are derived from the network id and its key.
/// </summary>
internal sealed class SlotSearch(LocalNode node, DiscoveryDriver discovery, DhtOptions options, ILogger logger)
    : DhtSearch(node, discovery, options, logger)
{
    private static readonly TimeSpan ReadTimeout = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan RecordLifetime = TimeSpan.FromSeconds(600);
    private static readonly TimeSpan ConflictRetryDelay = TimeSpan.FromSeconds(1);

    /// <summary>The delay before a written slot is read back, to check that a concurrent writer has not overwritten it.</summary>
    private static readonly TimeSpan VerifyDelay = TimeSpan.FromSeconds(5);

    private readonly SlotRecord[] _slots = SlotRecord.CreateAll(node.RecordIds[0]);
    private readonly SlotRecord[] _otherSlots = [.. node.RecordIds.Skip(1).SelectMany(SlotRecord.CreateAll)]; // only read
    private readonly DhtPollBackoff _backoff = new(discovery.Options.DhtPollInterval, options.Random.NextDouble);
    private Publication? _lastPublication;

    protected override async Task SearchAsync(DhtNode dht)
    {
        while (true)
        {
            var (claimableSlots, isPublished, hasFoundPeer) = await ScanAsync(dht).ConfigureAwait(false);
            WarnIfUnreachable(dht);
            var mayPublish = !isPublished && !Discovery.Options.IsObserver && !HasRecentPublication(); // an observer is read-only
            var delay = _backoff.GetNextDelay(IsIsolated, hasFoundPeer);
            TimeSpan? rescanDelay = null;
            if (mayPublish && claimableSlots.Count > 0 && !Node.Address.Addresses.IsEmpty)
                rescanDelay = await PublishAsync(dht, claimableSlots[Options.Random.NextBelow(claimableSlots.Count)]).ConfigureAwait(false);
            if (rescanDelay is null || hasFoundPeer)
                OnRoundFinished();
            if (rescanDelay is not null)
                delay = rescanDelay.Value * (1 + (2 * Options.Random.NextDouble())); // with jitter
            await PauseAsync(delay).ConfigureAwait(false);
        }
    }

    private bool HasRecentPublication() => _lastPublication is { } publication && Node.Now - publication.PublishedAt < RecordLifetime;

    /// <summary>Reads all slots and pings the nodes in them.</summary>
    /// <returns>
    /// The slots that this node may overwrite, whether a slot already has this node's current address, and whether a live peer was found
    /// while no slot lists this node.
    /// </returns>
    private async ValueTask<(List<SlotState> Claimable, bool IsPublished, bool HasFound)> ScanAsync(DhtNode dht)
    {
        var allSlots = await Task.WhenAll(_slots.Concat(_otherSlots).Select(s => ReadAsync(dht, s).AsTask())).ConfigureAwait(false);
        var slots = allSlots[.._slots.Length];
        if (_lastPublication is { } written && Array.Exists(slots, s => s?.Slot == written.Slot && s.Item?.Sequence > written.Sequence))
            _lastPublication = null; // another node has overwritten this node's slot
        if (slots.FirstOrDefault(s => s?.ListedAddress?.Id == Node.Id) is { } localSlot)
        {
            var listedBytes = localSlot.Item!.Value; // not null: the address was parsed from this item
            var currentBytes = localSlot.Slot.Write(Node.Address); // only encodes the address
            var isCurrent = currentBytes.AsSpan().SequenceEqual(listedBytes.Span);
            if (!isCurrent)
                _lastPublication = null;
            await ContactAllAsync(allSlots).ConfigureAwait(false);
            return (Claimable: isCurrent ? [] : [localSlot], IsPublished: isCurrent, HasFound: false);
        }

        var livePeers = await ContactAllAsync(allSlots).ConfigureAwait(false);
        var claimableSlots = slots.OfType<SlotState>().Where(s => s.ListedAddress is null || !livePeers.Contains(s.ListedAddress.Id)).ToList();
        return (claimableSlots, IsPublished: false, HasFound: livePeers.Count > 0);
    }

    private async ValueTask<SlotState?> ReadAsync(DhtNode dht, SlotRecord slot)
    {
        using var deadline = new Deadline(Options.TimeProvider, ReadTimeout, "Reading a DHT slot", cancellationToken: ShutdownToken);
        try
        {
            var item = await dht.GetMostRecentAsync(slot.Key.PeerId.ToByteArray(), deadline.Token).ConfigureAwait(false);
            return new SlotState(slot, item, item is null ? null : slot.Read(item.Value.Span));
        }
        catch (OperationCanceledException) when (deadline.IsExpired)
        {
            return null; // the slot's state is unknown
        }
    }

    /// <summary>
    /// Pings the nodes listed in the slots, and passes the responders' current addresses to discovery. Returns the ids of the live nodes.
    /// </summary>
    private async ValueTask<HashSet<PeerId>> ContactAllAsync(IEnumerable<SlotState?> slots)
    {
        var pings = slots.Select(static s => s?.ListedAddress).OfType<EndpointAddress>().Where(n => n.Id != Node.Id).DistinctBy(static n => n.Id)
            .Select(async node => await ContactIfAliveAsync(node).ConfigureAwait(false) ? node.Id : (PeerId?)null);
        return [.. (await Task.WhenAll(pings).ConfigureAwait(false)).OfType<PeerId>()];
    }

    private async ValueTask<bool> ContactIfAliveAsync(EndpointAddress node)
    {
        if (Discovery.State.SignedEntries.ContainsKey(node.Id))
            return true; // a peer in the catalog counts as alive, because a single ping could be lost
        try
        {
            var response = await Ping.RunAsync(Discovery, node, ShutdownToken).ConfigureAwait(false);
            ContactPeer(response.Entry.Entry.Address);
            return true;
        }
        catch (MosaikException e)
        {
            DiscoveryLog.PingFailed(Logger, node.Id, e.Message);
            return false;
        }
    }

    /// <summary>Writes this node into a slot.</summary>
    /// <returns>The delay before the next scan, or null to use the normal interval.</returns>
    private async ValueTask<TimeSpan?> PublishAsync(DhtNode dht, SlotState target)
    {
        _lastPublication = null;
        if (GetNextSequence(target.Item?.Sequence) is not { } sequence)
            return null; // the slot already has the maximum sequence number
        var item = MutableItem.Sign(target.Slot.Key.ExportSeed(), target.Slot.Write(Node.Address), sequence);
        var result = await dht.PutAsync(item, target.Item?.Sequence, ShutdownToken).ConfigureAwait(false);
        DiscoveryLog.PublishedInDht(Logger, count: 1, result);
        if (result == PutResult.Stored)
            _lastPublication = new Publication(target.Slot, sequence, Node.Now);
        return result switch
        {
            PutResult.Stored => VerifyDelay,
            PutResult.CasMismatch or PutResult.NotMostRecent or PutResult.Conflict => ConflictRetryDelay,
            _ => null,
        };
    }

    /// <summary>The contents of a slot: the stored DHT item, or null if the slot is empty, and the address decoded from that item.</summary>
    private sealed record SlotState(SlotRecord Slot, MutableItem? Item, EndpointAddress? ListedAddress);

    /// <summary>This node's last successful write.</summary>
    private sealed record Publication(SlotRecord Slot, long Sequence, TimeSpan PublishedAt);
}
