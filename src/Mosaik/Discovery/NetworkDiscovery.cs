using System.Net;
using System.Runtime.CompilerServices;
using Mosaik.Discovery.Driver;
using Mosaik.Discovery.Protocol;
using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Discovery;

/// <summary>
/// Provides peer discovery and membership for a node (<c>network.Discovery</c>). This class is a lightweight,
/// thread-safe handle, and reads never block.
/// </summary>
/// <remarks>
/// Each node signs and publishes a peer entry, which lists its addresses, tags (labels) and tickets (credentials, such as a JWT).
/// <see cref="Catalog"/> holds the entries that this node has received. There is no central authority.
/// </remarks>
public sealed class NetworkDiscovery
{
    private readonly DiscoveryDriver _driver;

    internal NetworkDiscovery(DiscoveryDriver driver) => _driver = driver;

    /// <summary>An immutable snapshot of the currently known peers.</summary>
    public Catalog Catalog => _driver.Catalog;

    /// <summary>This node's signed peer entry, including all changes made so far.</summary>
    public SignedPeerEntry Me => _driver.Local.Sign(_driver.WallMs);

    internal DiscoveryDriver Driver => _driver;

    /// <summary>Whether the node listens only on loopback, with a key that no other host can have.</summary>
    internal bool StaysOnMachine { get; init; }

    /// <summary>Adds tags to this node. Tags that it already has are ignored.</summary>
    /// <param name="tags">The tags to add.</param>
    /// <returns>
    /// True if the peer entry changed. The change is visible locally immediately, and is published within milliseconds.
    /// </returns>
    /// <exception cref="EntryLimitException">This node's peer entry would exceed its size limit.</exception>
    public bool AddTags(params ReadOnlySpan<Tag> tags)
    {
        _driver.WarnIfEmptyTag(tags);
        var copy = tags.ToArray();
        return UpdateLocalEntry((entry, now) => entry.AddTags(now, copy));
    }

    /// <summary>Removes tags from this node. Tags that it does not have are ignored.</summary>
    /// <param name="tags">The tags to remove.</param>
    /// <returns>True if the peer entry changed.</returns>
    public bool RemoveTags(params ReadOnlySpan<Tag> tags)
    {
        var copy = tags.ToArray();
        return UpdateLocalEntry((entry, now) => entry.RemoveTags(now, copy));
    }

    /// <summary>
    /// Publishes a short named string about this node, such as its HTTP address. Other nodes read it with
    /// <see cref="PeerInfo.Description"/>.
    /// </summary>
    /// <example><code>network.Discovery.Describe("http", "http://10.0.0.5:8080");</code></example>
    /// <param name="name">The name of the description. An existing description with this name is replaced.</param>
    /// <param name="text">The value, at most 1,024 bytes in UTF-8, or null to remove the description.</param>
    /// <returns>True if the peer entry changed.</returns>
    /// <exception cref="ArgumentException">The name is empty, or the value is too long.</exception>
    /// <exception cref="TicketLimitException">
    /// The node would have more than 16 descriptions and tickets in total.
    /// </exception>
    /// <exception cref="EntryLimitException">This node's peer entry would exceed its size limit.</exception>
    public bool Describe(string name, string? text) =>
        text is null ? RemoveTicketsOf(Descriptions.GetTicketClass(name)) : ReplaceTicket(Descriptions.CreateTicket(name, text));

    /// <summary>Adds a ticket to this node's peer entry, unless the entry already has a ticket with the same id.</summary>
    /// <param name="ticket">The ticket, which every node of the network can read.</param>
    /// <returns>True if the peer entry changed.</returns>
    /// <exception cref="TicketLimitException">
    /// The entry would have more than 16 tickets, or more than 64 KiB of ticket data.
    /// </exception>
    /// <exception cref="EntryLimitException">This node's peer entry would exceed its size limit.</exception>
    public bool AddTicket(Ticket ticket) => UpdateLocalEntry((entry, now) => entry.AddTicket(now, ticket));

    /// <summary>Removes a ticket from this node's peer entry.</summary>
    /// <param name="ticketId">The id of the ticket.</param>
    /// <returns>True if the peer entry changed.</returns>
    public bool RemoveTicket(UniqueId ticketId) => UpdateLocalEntry((entry, now) => entry.RemoveTicket(now, ticketId));

    /// <summary>Removes all tickets of a class from this node's peer entry.</summary>
    /// <param name="ticketClass">The class.</param>
    /// <returns>True if the peer entry changed.</returns>
    public bool RemoveTicketsOf(TicketClass ticketClass) => UpdateLocalEntry((entry, now) => entry.RemoveTicketsOf(now, ticketClass));

    /// <summary>Atomically replaces all of this node's tickets of one class with the given ticket.</summary>
    /// <param name="ticket">The new ticket, which determines the class.</param>
    /// <returns>True if the peer entry changed.</returns>
    /// <exception cref="TicketLimitException">
    /// The entry would have more than 16 tickets, or more than 64 KiB of ticket data.
    /// </exception>
    /// <exception cref="EntryLimitException">This node's peer entry would exceed its size limit.</exception>
    public bool ReplaceTicket(Ticket ticket) => UpdateLocalEntry((entry, now) => entry.ReplaceTicket(now, ticket));

    /// <summary>
    /// Adds a signed peer entry to the catalog. Use it for entries that the application has obtained out of band. This does not start a
    /// catalog sync.
    /// </summary>
    /// <param name="entry">The entry.</param>
    /// <param name="cancellationToken">A token that cancels the wait.</param>
    /// <returns>True if the entry was unknown, or newer than the known one.</returns>
    public async ValueTask<bool> FeedAsync(SignedPeerEntry entry, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(entry);
        var results = await _driver.OfferAsync([entry], EntrySource.Application, cancellationToken).ConfigureAwait(false);
        return results[0] is UpsertResult.New or UpsertResult.Updated;
    }

    /// <summary>Inserts an unsigned peer entry into this node's catalog. The entry is never sent to other nodes.</summary>
    /// <param name="entry">The entry.</param>
    /// <param name="cancellationToken">A token that cancels the wait.</param>
    /// <returns>
    /// False if the entry describes this node or belongs to another network, or if the catalog has an unexpired signed
    /// entry for the peer; otherwise true.
    /// </returns>
    public ValueTask<bool> InsertAsync(PeerEntry entry, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(entry);
        return _driver.InsertUnsignedAsync(entry, cancellationToken);
    }

    /// <summary>Removes an unsigned peer entry from the catalog.</summary>
    /// <param name="peer">The peer.</param>
    /// <param name="cancellationToken">A token that cancels the wait.</param>
    /// <returns>True if an entry was removed.</returns>
    public ValueTask<bool> RemoveAsync(PeerId peer, CancellationToken cancellationToken = default) =>
        _driver.RemoveUnsignedAsync(peer, cancellationToken);

    /// <summary>Removes all unsigned peer entries from the catalog.</summary>
    /// <param name="cancellationToken">A token that cancels the wait.</param>
    /// <returns>True if any entry was removed.</returns>
    public ValueTask<bool> ClearUnsignedAsync(CancellationToken cancellationToken = default) =>
        _driver.ClearUnsignedAsync(cancellationToken);

    /// <summary>
    /// Exchanges catalogs with a peer, so that each node learns all entries that the other node has. Concurrent calls for the same peer may
    /// share one exchange, provided that it has not sent this node's catalog yet.
    /// </summary>
    /// <param name="address">The peer. If only a <see cref="PeerId"/> is given, its addresses are looked up.</param>
    /// <param name="cancellationToken">
    /// A token that cancels the wait, and also the exchange if no other call is waiting for it.
    /// </param>
    /// <returns>A task that completes when the catalogs have been exchanged.</returns>
    /// <exception cref="DiscoveryException">The link failed, the node belongs to another network, or its clock differs by
    /// more than <see cref="DiscoveryOptions.MaxTimeDrift"/>.</exception>
    /// <exception cref="MosaikTimeoutException">Connecting or a step of the exchange timed out.</exception>
    /// <exception cref="NetworkClosedException">The node is stopping or has stopped.</exception>
    public ValueTask SyncWithAsync(EndpointAddress address, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(address);
        ThrowIfBeyondMachine(address);

        // During startup, the node waits for this peer's catalog before it concludes that a group does not exist yet.
        if (address.Id != _driver.Node.Id)
            _driver.InitialSync.ExpectPeers([address.Id]);
        return _driver.SyncWithAsync(address, cancellationToken);
    }

    /// <summary>Asks this node to connect to the given peers in the background, on a best-effort basis.</summary>
    /// <param name="peers">The peers. If only a <see cref="PeerId"/> is given, its addresses are looked up.</param>
    /// <param name="cancellationToken">A token that cancels the wait.</param>
    /// <returns>A task that completes when the request is queued, not when the peers are connected.</returns>
    public ValueTask DialAsync(IEnumerable<EndpointAddress> peers, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(peers);
        EndpointAddress[] addresses = [.. peers];
        Array.ForEach(addresses, ThrowIfBeyondMachine);
        return _driver.DialAsync([.. addresses], cancellationToken);
    }

    /// <summary>Pings a peer to check that it is reachable. The catalog is not updated.</summary>
    /// <param name="address">The peer. If only a <see cref="PeerId"/> is given, its addresses are looked up.</param>
    /// <param name="cancellationToken">A token that cancels the wait.</param>
    /// <returns>The peer's current entry and the round-trip time.</returns>
    /// <exception cref="DiscoveryException">
    /// The response is not the peer's own entry, or the peer belongs to another network.
    /// </exception>
    /// <exception cref="LinkException">The peer cannot be reached.</exception>
    /// <exception cref="MosaikTimeoutException">The peer did not respond within 5 seconds.</exception>
    public ValueTask<PingResult> PingAsync(EndpointAddress address, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(address);
        return Ping.RunAsync(_driver, address, cancellationToken);
    }

    /// <summary>
    /// Subscribes to changes in the catalog until the node stops. The subscription is active when this method returns.
    /// A subscriber that lags by more than <see cref="DiscoveryOptions.EventsBacklog"/> events receives a
    /// <see cref="DiscoveryEvent.Lagged"/> event.
    /// </summary>
    /// <param name="options">Options that select the events, or null for all events.</param>
    /// <param name="cancellationToken">A token that cancels the enumeration.</param>
    /// <returns>
    /// The events, which can be enumerated only once. If the node fails, the enumeration delivers the earlier events
    /// and then throws <see cref="NetworkClosedException"/>.
    /// </returns>
    public IAsyncEnumerable<DiscoveryEvent> EventsAsync(
        DiscoveryEventOptions? options = null, CancellationToken cancellationToken = default) =>
        _driver.Hub.Subscribe(options ?? new DiscoveryEventOptions(), cancellationToken);

    /// <summary>
    /// Yields the current catalog, and then the latest catalog whenever it changes, until the node stops. Intermediate
    /// snapshots may be skipped. Each update lists the changes since the previous update.
    /// </summary>
    /// <param name="cancellationToken">A token that cancels the enumeration.</param>
    /// <returns>The updates. The enumeration throws <see cref="NetworkClosedException"/> if the node fails.</returns>
    public async IAsyncEnumerable<CatalogUpdate> WatchCatalogAsync(
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        var watch = _driver.Hub.Watch(() => _driver.State);
        try
        {
            yield return watch.CreateInitialUpdate(_driver.CreateCatalog);
            while (await watch.ReadNextAsync(_driver.CreateCatalog, cancellationToken).ConfigureAwait(false) is { } update)
                yield return update;
        }
        finally
        {
            _driver.Hub.Unwatch(watch);
        }
    }

    /// <summary>
    /// Exchanges catalogs with a peer without treating clock skew as an error. Used before opening a link to a peer that accepts links only
    /// from nodes in its catalog.
    /// </summary>
    internal async ValueTask SyncIgnoringClockSkewAsync(EndpointAddress address, CancellationToken cancellationToken)
    {
        try
        {
            await _driver.SyncWithAsync(address, cancellationToken).ConfigureAwait(false);
        }
        catch (DiscoveryException e) when (e.Error == DiscoveryError.ClocksDiffer)
        {
            // Both catalogs were merged, and the skew has been logged.
        }
    }

    internal bool AddStreams(params ReadOnlySpan<StreamId> streams)
    {
        var copy = streams.ToArray();
        return UpdateLocalEntry((entry, now) => entry.AddStreams(now, copy));
    }

    internal bool RemoveStreams(params ReadOnlySpan<StreamId> streams)
    {
        var copy = streams.ToArray();
        return UpdateLocalEntry((entry, now) => entry.RemoveStreams(now, copy));
    }

    /// <summary>
    /// Atomically updates this node's peer entry: removes <paramref name="oldGroup"/> and adds <paramref name="newGroup"/>, each unless
    /// null, and replaces the ticket that describes this node's groups. A null <paramref name="definitions"/> removes that ticket.
    /// </summary>
    internal bool ReplaceGroup(GroupId? oldGroup, GroupId? newGroup, Ticket? definitions) => UpdateLocalEntry((entry, now) =>
    {
        if (oldGroup is { } removedGroup && oldGroup != newGroup)
            entry = entry.RemoveGroups(now, removedGroup);
        if (newGroup is { } addedGroup && oldGroup != newGroup)
            entry = entry.AddGroups(now, addedGroup);
        return definitions is null ? entry.RemoveTicketsOf(now, Descriptions.GroupDefinitionsClass) : entry.ReplaceTicket(now, definitions);
    });

    /// <summary>
    /// Subscribes to changes in the producers of a stream. A producer may advertise either the stream's id or <paramref name="aliases"/>, the id
    /// that Rust nodes use for it. Unlike <see cref="Catalog.Get"/>, this method does not hide peers because of their round-trip time. Pass
    /// <paramref name="signal"/> to wait for several event sources with one signal. The caller must dispose the result.
    /// </summary>
    internal StreamPeerSubscription SubscribeToProducers(StreamId stream, Signal? signal = null, params StreamId?[] aliases) => _driver.Hub.SubscribeToProducers(
        [stream, .. aliases.OfType<StreamId>()],
        _driver.Node.Id,
        streams =>
        {
            var state = _driver.State;
            var now = _driver.WallMs;
            return streams
                .SelectMany(id => state.ProducersByStream.TryGetValue(id, out var ids) ? ids : [])
                .Distinct().Select(id => state.GetEntry(id, now)).OfType<PeerEntry>();
        },
        signal);

    /// <summary>Creates a subscription to changes in individual peers, with no peers selected yet. The caller must dispose it.</summary>
    internal PeerUpdateSubscription CreatePeerSubscription(Signal signal) => new(_driver.Hub, signal);

    /// <summary>Records a round-trip time measured on a connection to a peer.</summary>
    internal void RecordRttSample(PeerId peer, TimeSpan rtt) => _driver.RecordRttSample(peer, rtt);

    /// <summary>
    /// Returns what the peer's smoothed round-trip time will be once <paramref name="sample"/> is included. Does not record the sample.
    /// </summary>
    internal TimeSpan? PreviewSmoothedRtt(PeerId peer, TimeSpan? sample)
    {
        if (peer == _driver.Node.Id)
            return TimeSpan.Zero;
        if (sample is not { } rtt || rtt <= TimeSpan.Zero)
            return _driver.State.GetRtt(peer);
        var nanoseconds = rtt.Ticks * TimeSpan.NanosecondsPerTick;
        var hasEstimate = _driver.State.Rtts.TryGetValue(peer, out var estimate);
        return (hasEstimate ? estimate.WithSample(nanoseconds) : RttEstimate.FromFirstSample(nanoseconds)).Smoothed;
    }

    private bool UpdateLocalEntry(Func<PeerEntry, DateTimeOffset, PeerEntry> change)
    {
        var now = _driver.TimeProvider.GetUtcNow();
        return _driver.Local.Change(entry => change(entry, now));
    }

    /// <summary>Names the remedy, because the attempt would otherwise only time out.</summary>
    private void ThrowIfBeyondMachine(EndpointAddress address)
    {
        if (StaysOnMachine && address.Addresses.Any() && !address.EndPoints.Any(static endPoint => IPAddress.IsLoopback(endPoint.Address)))
        {
            throw new MosaikConfigurationException(
                "NetworkOptions.Key", $"is missing, so the node stays on its machine and cannot connect to {address}. Give all nodes the same Key, "
                + "or set RustCompatible for a network with Rust nodes, and remove Reach.ThisMachine");
        }
    }
}
