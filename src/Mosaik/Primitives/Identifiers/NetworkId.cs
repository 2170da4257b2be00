using Mosaik.Quic;

namespace Mosaik.Primitives;

/// <summary>Identifies a network (a cluster). Nodes with different network ids reject each other.</summary>
/// <remarks>
/// This is a strongly typed <see cref="UniqueId"/>. It converts implicitly from a string (see
/// <see cref="UniqueId.From(string)"/>) and to <see cref="UniqueId"/>, and explicitly from <see cref="UniqueId"/>.
/// </remarks>
public readonly partial record struct NetworkId
{
    /// <summary>Creates a unique network id from 32 cryptographically random bytes.</summary>
    /// <returns>The new id. Other nodes can join the network by using its string form.</returns>
    public static NetworkId Random() => new(UniqueId.Random(RandomSource.Cryptographic));

    static partial void OnNamed(UniqueId id, string text) => RecentNames.Add(id, text);
}
