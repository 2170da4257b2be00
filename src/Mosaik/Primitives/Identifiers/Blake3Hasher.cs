using System.Text;
using Org.BouncyCastle.Crypto.Digests;

namespace Mosaik.Primitives;

/// <summary>
/// Computes a 32-byte BLAKE3 hash incrementally, in the default hashing mode (no key or context). Identifiers are
/// derived from such hashes. Inputs are concatenated without separators or length prefixes.
/// </summary>
/// <remarks>
/// This class is not thread-safe. To hash a single input, use <see cref="UniqueId.Hash(ReadOnlySpan{byte})"/>.
/// </remarks>
internal sealed class Blake3Hasher
{
    [ThreadStatic]
    private static Blake3Digest? ThreadDigest;

    private readonly Blake3Digest _digest = new(UniqueId.Length * 8);

    /// <summary>Adds raw bytes.</summary>
    /// <param name="bytes">The bytes, hashed as they are.</param>
    /// <returns>This hasher.</returns>
    public Blake3Hasher Append(ReadOnlySpan<byte> bytes)
    {
        _digest.BlockUpdate(bytes);
        return this;
    }

    /// <summary>
    /// Adds the UTF-8 bytes of a string. Unlike <see cref="UniqueId.From(string)"/>, it does not decode hexadecimal
    /// strings.
    /// </summary>
    /// <param name="text">The string.</param>
    /// <returns>This hasher.</returns>
    public Blake3Hasher Append(string text) => Append(Encoding.UTF8.GetBytes(text));

    /// <summary>Writes the hash and resets the hasher for reuse.</summary>
    /// <param name="destination">Receives 32 bytes.</param>
    public void Finish(Span<byte> destination) => Finish(_digest, destination);

    /// <summary>Hashes the concatenation of two inputs, using a per-thread digest.</summary>
    internal static void Hash(ReadOnlySpan<byte> first, ReadOnlySpan<byte> second, Span<byte> destination)
    {
        // One digest per thread is enough, because it is never in use across an await or a callback.
        var digest = ThreadDigest ??= new Blake3Digest(UniqueId.Length * 8);
        digest.Reset();
        digest.BlockUpdate(first);
        digest.BlockUpdate(second);
        Finish(digest, destination);
    }

    private static void Finish(Blake3Digest digest, Span<byte> destination) =>
        digest.DoFinal(destination[..UniqueId.Length]);
}
