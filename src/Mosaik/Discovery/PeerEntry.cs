using System.Collections.Immutable;
using System.Text;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;

namespace Mosaik.Discovery;

/// <summary>
/// The record that a node publishes about itself: its network, version, addresses, tags, streams, groups and tickets.
/// It is immutable, so every change returns a new entry.
/// </summary>
/// <remarks>
/// The entry is stored as its encoded bytes, which are used for signing, comparison and forwarding. Properties are
/// decoded on first access. This class is thread-safe.
/// </remarks>
public sealed partial class PeerEntry : IEquatable<PeerEntry>
{
    /// <summary>The wire protocol version that this implementation writes into the protocol field.</summary>
    internal const string LocalProtocolVersion = "0.3.18";

    /// <summary>
    /// The suffix of the protocol field that identifies .NET nodes. It is semver build metadata, which other implementations can ignore.
    /// </summary>
    internal static ReadOnlySpan<byte> DotNetSuffix => "+net"u8;

    /// <summary>The suffix of the protocol field that identifies the .NET nodes that read both layouts.</summary>
    internal static ReadOnlySpan<byte> BothLayoutsSuffix => "-dual+net"u8;

    // The properties decode these bytes lazily. A race is harmless, because both threads compute the same value.
    private readonly ReadOnlyMemory<byte> _bytes;
    private readonly PeerEntryLayout _layout;

    /// <summary>Wraps canonical bytes whose layout has already been parsed.</summary>
    internal PeerEntry(ReadOnlyMemory<byte> bytes, in PeerEntryLayout layout)
    {
        _bytes = bytes;
        _layout = layout;
        Id = PeerId.FromRawUnchecked(bytes.Span.Slice(layout.AddressStart, PeerId.Length)); // validated by the caller
        NetworkId = NetworkId.FromRaw(bytes.Span.Slice(layout.NetworkStart, UniqueId.Length));
    }

    /// <summary>The id of the node that this entry describes.</summary>
    public PeerId Id { get; }

    /// <summary>The id of the network that the node belongs to.</summary>
    public NetworkId NetworkId { get; }

    /// <summary>The node's Mosaik version as a semantic version string. It determines the layout of the entry.</summary>
    public string ProtocolVersion =>
        field ??= Encoding.ASCII.GetString(_bytes.Span[_layout.ProtocolStart.._layout.NetworkStart]);

    /// <summary>The version of the entry.</summary>
    public PeerVersion Version => _layout.Version;

    /// <summary>The time at which the entry was last changed.</summary>
    public DateTimeOffset UpdatedAt => Version.UpdatedAt;

    /// <summary>When the node's process started.</summary>
    public DateTimeOffset StartedAt => Version.StartedAt;

    /// <summary>The addresses at which the node can be reached.</summary>
    public EndpointAddress Address => field ??= DecodeAddress();

    /// <summary>The node's tags.</summary>
    public ImmutableSortedSet<Tag> Tags => field ??= DecodeIds(_layout.Tags, static raw => Tag.FromRaw(raw));

    /// <summary>The streams that the node produces.</summary>
    public ImmutableSortedSet<StreamId> Streams =>
        field ??= DecodeIds(_layout.Streams, static raw => StreamId.FromRaw(raw));

    /// <summary>The groups that the node is a member of.</summary>
    public ImmutableSortedSet<GroupId> Groups => field ??= DecodeIds(_layout.Groups, static raw => GroupId.FromRaw(raw));

    /// <summary>The node's tickets, keyed by ticket id. The tickets that Mosaik uses for its own bookkeeping are omitted.</summary>
    public ImmutableSortedDictionary<UniqueId, Ticket> Tickets =>
        field ??= AllTickets.RemoveRange(AllTickets.Where(static ticket => Descriptions.IsExemptFromLimits(ticket.Value.Class)).Select(static ticket => ticket.Key));

    /// <summary>The BLAKE3 hash of the encoded entry. The node signs this hash.</summary>
    public UniqueId Digest => UniqueId.Hash(_bytes.Span);

    /// <summary>The encoded entry.</summary>
    public ReadOnlyMemory<byte> Bytes => _bytes;

    /// <summary>Like <see cref="Tickets"/>, with Mosaik's own tickets.</summary>
    internal ImmutableSortedDictionary<UniqueId, Ticket> AllTickets => field ??= DecodeTickets();

    internal PeerEntryLayout Layout => _layout;

    /// <summary>
    /// Whether the protocol field lacks the .NET suffix (docs/protocol/ calls such a node a "plain peer").
    /// </summary>
    internal bool IsRustPeer => _layout.IsRustPeer(_bytes.Span);

    /// <summary>Creates an entry without tags, streams, groups or tickets.</summary>
    /// <param name="networkId">The network.</param>
    /// <param name="address">The node's id and addresses.</param>
    /// <param name="version">The version.</param>
    /// <returns>The entry.</returns>
    /// <exception cref="ArgumentException">The address contains a relay URL that is not in canonical form.</exception>
    public static PeerEntry Create(NetworkId networkId, EndpointAddress address, PeerVersion version)
    {
        ArgumentNullException.ThrowIfNull(address);
        return Create(LocalProtocolVersion, networkId, address, version);
    }

    /// <summary>Creates the local node's entry, with the .NET suffix in its protocol field.</summary>
    internal static PeerEntry CreateLocal(NetworkId networkId, EndpointAddress address, PeerVersion version) =>
        Create(LocalProtocolVersion + Encoding.ASCII.GetString(BothLayoutsSuffix), networkId, address, version);

    private static PeerEntry Create(string protocol, NetworkId networkId, EndpointAddress address, PeerVersion version) =>
        Encode(protocol, networkId, version, address, [0, 0, 0, 0]); // no tags, streams, groups or tickets

    /// <summary>Checks for a stream without decoding the stream list.</summary>
    internal bool HasStream(StreamId stream) => _layout.Streams.Find(_bytes.Span, stream.AsSpan()) >= 0;

    /// <summary>Returns the time since the node's process started. The result is never negative.</summary>
    /// <param name="now">The current time.</param>
    /// <returns>The uptime.</returns>
    public TimeSpan UptimeAt(DateTimeOffset now) => Version.UptimeAt(now);

    /// <summary>Returns whether this entry has a strictly greater version than another entry.</summary>
    /// <param name="other">The other entry.</param>
    /// <returns>True if this entry is newer.</returns>
    public bool IsNewerThan(PeerEntry other)
    {
        ArgumentNullException.ThrowIfNull(other);
        return Version.IsNewerThan(other.Version);
    }

    /// <summary>Returns whether two entries are equal apart from their versions.</summary>
    /// <param name="other">The other entry.</param>
    /// <returns>True if the contents are equal.</returns>
    public bool ContentEquals(PeerEntry other)
    {
        ArgumentNullException.ThrowIfNull(other);
        ReadOnlySpan<byte> bytes = _bytes.Span, otherBytes = other._bytes.Span;
        return bytes[.._layout.VersionStart].SequenceEqual(otherBytes[..other._layout.VersionStart])
            && bytes[_layout.AddressStart..].SequenceEqual(otherBytes[other._layout.AddressStart..]);
    }

    /// <inheritdoc/>
    public bool Equals(PeerEntry? other) => other is not null && _bytes.Span.SequenceEqual(other._bytes.Span);

    /// <inheritdoc/>
    public override bool Equals(object? obj) => Equals(obj as PeerEntry);

    /// <inheritdoc/>
    public override int GetHashCode() => HashCode.Combine(Id, Version);

    /// <summary>Returns the short id and the version, for use in logs.</summary>
    /// <returns>The string.</returns>
    public override string ToString() => $"{Id:N} v{Version.ToShortString()}";

    /// <summary>Signs the entry with its node's secret key.</summary>
    /// <param name="secretKey">The key.</param>
    /// <returns>The signed entry.</returns>
    /// <exception cref="DiscoveryException">
    /// The key belongs to another node (<see cref="DiscoveryError.InvalidSecretKey"/>).
    /// </exception>
    public SignedPeerEntry Sign(SecretKey secretKey)
    {
        ArgumentNullException.ThrowIfNull(secretKey);
        return secretKey.PeerId == Id
            ? SignedPeerEntry.Sign(this, secretKey)
            : throw DiscoveryException.InvalidSecretKey(secretKey.PeerId, Id);
    }
}
