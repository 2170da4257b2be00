using System.Collections.Immutable;
using System.Text.Json.Serialization;
using Mosaik.Postcard;

namespace Mosaik.Primitives;

/// <summary>A node's id, together with an ordered set of addresses at which the node can be reached.</summary>
/// <remarks>
/// This class is immutable. A <see cref="PeerId"/> converts implicitly to an instance without addresses, in which case
/// the addresses come from the node's address book and the configured lookups. Addresses are never trusted: the
/// connection handshake authenticates the id.
/// </remarks>
[JsonConverter(typeof(EndpointAddressJsonConverter))]
[PostcardConverter(typeof(EndpointAddressPostcardConverter))]
public sealed partial class EndpointAddress : IEquatable<EndpointAddress>
{
    /// <summary>Creates an endpoint address. The addresses are sorted, and duplicates are removed.</summary>
    /// <param name="id">The node's id.</param>
    /// <param name="addresses">The node's addresses, in any order.</param>
    public EndpointAddress(PeerId id, params IEnumerable<TransportAddress> addresses)
        : this(id, Normalize(addresses))
    {
    }

    private EndpointAddress(PeerId id, ImmutableArray<TransportAddress> sorted)
    {
        Id = id;
        Addresses = sorted;
    }

    /// <summary>The node's id.</summary>
    public PeerId Id { get; }

    /// <summary>The node's addresses, sorted and without duplicates.</summary>
    public ImmutableArray<TransportAddress> Addresses { get; }

    /// <summary>The relay URLs among the addresses.</summary>
    public IEnumerable<string> Relays => Addresses.OfType<TransportAddress.Relay>().Select(static a => a.Url);

    /// <summary>The UDP addresses.</summary>
    public IEnumerable<System.Net.IPEndPoint> EndPoints =>
        Addresses.OfType<TransportAddress.Ip>().Select(static a => a.ToEndPoint());

    /// <summary>Converts a peer id to an endpoint address that has no known addresses.</summary>
    /// <param name="id">The node's id.</param>
    public static implicit operator EndpointAddress(PeerId id) => new(id, ImmutableArray<TransportAddress>.Empty);

    /// <inheritdoc/>
    public bool Equals(EndpointAddress? other) =>
        other is not null && Id.Equals(other.Id) && Addresses.AsSpan().SequenceEqual(other.Addresses.AsSpan());

    /// <inheritdoc/>
    public override bool Equals(object? obj) => Equals(obj as EndpointAddress);

    /// <inheritdoc/>
    public override int GetHashCode()
    {
        var hash = default(HashCode);
        hash.Add(Id);
        foreach (var address in Addresses)
            hash.Add(address);
        return hash.ToHashCode();
    }

    private static ImmutableArray<TransportAddress> Normalize(IEnumerable<TransportAddress> addresses)
    {
        ArgumentNullException.ThrowIfNull(addresses);
        return [.. addresses.Order(TransportAddress.WireOrder).Distinct()];
    }
}
