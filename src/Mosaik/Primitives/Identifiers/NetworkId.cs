using Mosaik.Quic;

namespace Mosaik.Primitives;

/// <summary>Names a network: nodes of different networks never meet.</summary>
/// <remarks>
/// A <see cref="UniqueId"/> of its own type: it converts implicitly from text (the from-string rule) and to
/// <see cref="UniqueId"/>, and explicitly back.
/// </remarks>
public readonly partial record struct NetworkId
{
    /// <summary>A network that nobody else has: 32 bytes of the operating system's randomness.</summary>
    /// <returns>The id; others join with its text.</returns>
    public static NetworkId Random() => new(UniqueId.Random(RandomSource.Cryptographic));

    static partial void OnNamed(UniqueId id, string text) => RecentNames.Note(id, text);
}
