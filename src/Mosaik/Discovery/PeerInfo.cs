using System.Collections.Immutable;
using Mosaik.Primitives;

namespace Mosaik.Discovery;

/// <summary>A peer's entry, together with the round-trip time that this node has measured to the peer.</summary>
public sealed class PeerInfo
{
    private readonly TimeSpan? _rtt;

    internal PeerInfo(PeerEntry entry, TimeSpan? rtt)
    {
        Entry = entry;
        _rtt = rtt;
    }

    /// <summary>The entry that the peer has published.</summary>
    public PeerEntry Entry { get; }

    /// <summary>The smoothed round-trip time; null if unknown.</summary>
    public TimeSpan? Rtt
    {
        get
        {
            RttWasRead = true;
            return _rtt;
        }
    }

    /// <summary>
    /// Whether <see cref="Rtt"/> has been read. This reveals whether a peer filter depends on the round-trip time, and must therefore be
    /// reevaluated when the round-trip time changes.
    /// </summary>
    internal bool RttWasRead { get; private set; }

    /// <inheritdoc cref="PeerEntry.Id"/>
    public PeerId Id => Entry.Id;

    /// <inheritdoc cref="PeerEntry.NetworkId"/>
    public NetworkId NetworkId => Entry.NetworkId;

    /// <inheritdoc cref="PeerEntry.ProtocolVersion"/>
    public string ProtocolVersion => Entry.ProtocolVersion;

    /// <inheritdoc cref="PeerEntry.Version"/>
    public PeerVersion Version => Entry.Version;

    /// <inheritdoc cref="PeerEntry.UpdatedAt"/>
    public DateTimeOffset UpdatedAt => Entry.UpdatedAt;

    /// <inheritdoc cref="PeerEntry.StartedAt"/>
    public DateTimeOffset StartedAt => Entry.StartedAt;

    /// <inheritdoc cref="PeerEntry.Address"/>
    public EndpointAddress Address => Entry.Address;

    /// <inheritdoc cref="PeerEntry.Tags"/>
    public ImmutableSortedSet<Tag> Tags => Entry.Tags;

    /// <inheritdoc cref="PeerEntry.Streams"/>
    public ImmutableSortedSet<StreamId> Streams => Entry.Streams;

    /// <inheritdoc cref="PeerEntry.Groups"/>
    public ImmutableSortedSet<GroupId> Groups => Entry.Groups;

    /// <inheritdoc cref="PeerEntry.Tickets"/>
    public ImmutableSortedDictionary<UniqueId, Ticket> Tickets => Entry.Tickets;

    /// <summary>Returns whether the round-trip time is below a limit, or has not been measured yet.</summary>
    /// <param name="limit">The exclusive upper limit.</param>
    /// <returns>True if the round-trip time is unknown or less than <paramref name="limit"/>.</returns>
    public bool RttBelow(TimeSpan limit) => Rtt is not { } rtt || rtt < limit;

    /// <inheritdoc cref="PeerEntry.Description"/>
    public string? Description(string name) => Entry.Description(name);

    /// <inheritdoc cref="PeerEntry.HasValidTicket"/>
    public bool HasValidTicket(TicketClass ticketClass, Func<ReadOnlyMemory<byte>, bool> predicate) =>
        Entry.HasValidTicket(ticketClass, predicate);

    /// <inheritdoc cref="PeerEntry.UptimeAt"/>
    public TimeSpan UptimeAt(DateTimeOffset now) => Entry.UptimeAt(now);

    /// <inheritdoc/>
    public override string ToString() => Entry.ToString();
}
