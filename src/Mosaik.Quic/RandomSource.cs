using System.Buffers.Binary;
using System.Numerics;
using System.Security.Cryptography;

namespace Mosaik.Quic;

/// <summary>
/// A source of random bytes. Production code uses <see cref="Cryptographic"/>. A simulation uses a seeded generator, so
/// that the same seed reproduces the same run.
/// </summary>
/// <remarks><see cref="Cryptographic"/> is thread-safe. A seeded source does not have to be.</remarks>
public abstract class RandomSource
{
    /// <summary>
    /// The operating system's cryptographic random generator. Mosaik uses no other source in production.
    /// </summary>
    public static RandomSource Cryptographic { get; } = new CryptographicSource();

    /// <summary>Fills <paramref name="destination"/> with random bytes.</summary>
    public abstract void Fill(Span<byte> destination);

    /// <summary>
    /// Returns a uniformly distributed 64-bit integer, made of eight little-endian bytes from <see cref="Fill"/>.
    /// </summary>
    public ulong NextUInt64()
    {
        Span<byte> bytes = stackalloc byte[8];
        Fill(bytes);
        return BinaryPrimitives.ReadUInt64LittleEndian(bytes);
    }

    /// <summary>Returns a uniformly distributed number in [0, 1) with 53 random bits.</summary>
    public double NextDouble() => (NextUInt64() >> 11) * (1.0 / (1UL << 53));

    /// <summary>
    /// Returns a uniformly distributed integer in [0, <paramref name="exclusiveMax"/>), without modulo bias.
    /// </summary>
    /// <exception cref="ArgumentOutOfRangeException"><paramref name="exclusiveMax"/> is 0.</exception>
    public ulong NextBelow(ulong exclusiveMax)
    {
        ArgumentOutOfRangeException.ThrowIfZero(exclusiveMax);

        // Rejection sampling within the smallest power of two that covers the range: at most two draws on average.
        var mask = exclusiveMax == 1 ? 0 : ulong.MaxValue >> BitOperations.LeadingZeroCount(exclusiveMax - 1);
        ulong value;
        do
            value = NextUInt64() & mask;
        while (value >= exclusiveMax);
        return value;
    }

    /// <summary>Returns a uniformly distributed integer in [0, <paramref name="exclusiveMax"/>).</summary>
    /// <exception cref="ArgumentOutOfRangeException"><paramref name="exclusiveMax"/> is not positive.</exception>
    public int NextBelow(int exclusiveMax)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(exclusiveMax);
        return (int)NextBelow((ulong)exclusiveMax);
    }

    /// <summary>Buffers the OS generator, because most requests are small and one call costs as much as generating hundreds of bytes.</summary>
    /// <remarks>
    /// Each thread has its own buffer, so no lock is needed. Bytes are used once and then zeroed. The buffer is used only for numbers and
    /// ids, never for keys, because a cloned virtual machine would produce the same buffered bytes.
    /// </remarks>
    private sealed class CryptographicSource : RandomSource
    {
        private const int BufferLength = 512;

        // Longer requests, which may be keys, go straight to the generator.
        private const int MaxBufferedRequest = sizeof(ulong);

        [ThreadStatic]
        private static byte[]? ThreadBuffer;

        // The number of unused bytes at the end of the buffer.
        [ThreadStatic]
        private static int RemainingBytes;

        public override void Fill(Span<byte> destination)
        {
            if (destination.Length > MaxBufferedRequest)
            {
                RandomNumberGenerator.Fill(destination);
                return;
            }
            var buffer = ThreadBuffer ??= new byte[BufferLength];
            if (RemainingBytes < destination.Length)
            {
                RandomNumberGenerator.Fill(buffer);
                RemainingBytes = BufferLength;
            }
            var source = buffer.AsSpan(BufferLength - RemainingBytes, destination.Length);
            source.CopyTo(destination);
            CryptographicOperations.ZeroMemory(source);
            RemainingBytes -= destination.Length;
        }
    }
}
