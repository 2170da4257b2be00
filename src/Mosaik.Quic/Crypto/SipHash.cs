using System.Buffers.Binary;
using System.Numerics;
using System.Runtime.InteropServices;

namespace Mosaik.Quic.Crypto;

/// <summary>
/// SipHash-2-4 of a 16-byte input, for hash tables with untrusted keys. Without the secret, an attacker cannot predict or choose a key's
/// bucket. A hash takes a few nanoseconds, about 1% of the time of an HMAC.
/// </summary>
/// <remarks>The two input words and the length are each absorbed with two rounds, followed by four finalization rounds.</remarks>
[StructLayout(LayoutKind.Auto)]
internal readonly struct SipHash
{
    /// <summary>The length of the secret and of the input, in bytes.</summary>
    internal const int Length = 16;

    private readonly ulong _key0;
    private readonly ulong _key1;

    internal SipHash(ReadOnlySpan<byte> secret)
    {
        ArgumentOutOfRangeException.ThrowIfNotEqual(secret.Length, Length, nameof(secret));
        _key0 = BinaryPrimitives.ReadUInt64LittleEndian(secret);
        _key1 = BinaryPrimitives.ReadUInt64LittleEndian(secret[8..]);
    }

    internal ulong Compute(ReadOnlySpan<byte> message)
    {
        ArgumentOutOfRangeException.ThrowIfNotEqual(message.Length, Length, nameof(message));
        var state = new State
        {
            V0 = _key0 ^ 0x736f6d6570736575,
            V1 = _key1 ^ 0x646f72616e646f6d,
            V2 = _key0 ^ 0x6c7967656e657261,
            V3 = _key1 ^ 0x7465646279746573,
        };
        state.Absorb(BinaryPrimitives.ReadUInt64LittleEndian(message));
        state.Absorb(BinaryPrimitives.ReadUInt64LittleEndian(message[8..]));
        state.Absorb((ulong)Length << 56);
        state.V2 ^= 0xff;
        state.SipRound();
        state.SipRound();
        state.SipRound();
        state.SipRound();
        return state.V0 ^ state.V1 ^ state.V2 ^ state.V3;
    }

    [StructLayout(LayoutKind.Auto)]
    private struct State
    {
        public ulong V0, V1, V2, V3;

        public void Absorb(ulong word)
        {
            V3 ^= word;
            SipRound();
            SipRound();
            V0 ^= word;
        }

        public void SipRound()
        {
            V0 += V1;
            V2 += V3;
            V1 = BitOperations.RotateLeft(V1, 13) ^ V0;
            V3 = BitOperations.RotateLeft(V3, 16) ^ V2;
            V0 = BitOperations.RotateLeft(V0, 32);
            V2 += V1;
            V0 += V3;
            V1 = BitOperations.RotateLeft(V1, 17) ^ V2;
            V3 = BitOperations.RotateLeft(V3, 21) ^ V0;
            V2 = BitOperations.RotateLeft(V2, 32);
        }
    }
}
