namespace Mosaik.Primitives;

/// <summary>The common interface of all 32-byte identifiers, which lets them share one JSON and one postcard converter.</summary>
/// <typeparam name="TSelf">The identifier type itself.</typeparam>
internal interface IIdentifier<TSelf> : IEquatable<TSelf>
    where TSelf : struct, IIdentifier<TSelf>
{
    /// <summary>Creates an identifier from 32 raw bytes. Returns false if they are not valid for this type.</summary>
    static abstract bool TryFromRaw(ReadOnlySpan<byte> bytes, out TSelf id);

    void CopyTo(Span<byte> destination);
}
