using System.ComponentModel;

namespace Mosaik.Testing;

/// <summary>
/// Computes XXH3-64 hashes with seed 0, for random stream names and trace fingerprints. Unlike hash codes, the results
/// are stable across processes.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class XxHash3
{
    /// <summary>This constant is unused. Inputs may have any length.</summary>
    [Obsolete("Inputs may have any length.")]
    public const int MaxLength = 240;

    /// <summary>Computes the hash of a sequence of bytes.</summary>
    /// <param name="data">The bytes.</param>
    /// <returns>The 64-bit hash.</returns>
    public static ulong Hash(ReadOnlySpan<byte> data) => System.IO.Hashing.XxHash3.HashToUInt64(data);
}
