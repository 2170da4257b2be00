using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;
using System.Runtime.Intrinsics.X86;
using System.Security.Cryptography;
using ArmAes = System.Runtime.Intrinsics.Arm.Aes;
using X86Aes = System.Runtime.Intrinsics.X86.Aes;

namespace Mosaik.Quic.Crypto;

/// <summary>
/// Implements AES-GCM (NIST SP 800-38D) and the AES block function (FIPS 197) with the AES and carry-less multiplication instructions of
/// x64 and Arm64. Supports only 96-bit nonces and 128-bit tags.
/// </summary>
/// <remarks>
/// <para>E denotes AES block encryption. The plaintext is XORed with E(nonce ‖ 2), E(nonce ‖ 3), and so on. The tag is E(nonce ‖ 1) XOR
/// GHASH. GHASH evaluates a polynomial over GF(2^128) at H = E(0). The coefficients are the zero-padded associated data, the zero-padded
/// ciphertext, and a final block that contains both lengths.</para>
/// <para>GHASH is computed as POLYVAL (RFC 8452, Appendix A). This avoids bit reflection: the bytes of each block are reversed instead, and
/// H is multiplied by x once. Up to 17 blocks (16 of data, and the lengths) are multiplied by H^17 … H^1 and share one reduction.</para>
/// <para>Execution time and memory accesses depend only on the input lengths. There are no lookup tables, and no branch or index depends
/// on the key, the data or the tag.</para>
/// </remarks>
internal sealed class AesGcmIntrinsics : Aead
{
    private const int BlockLength = 16;

    // Blocks encrypted in parallel: enough to hide instruction latency, few enough to stay in registers.
    private const int ParallelBlocks = 8;
    private const int ParallelLength = ParallelBlocks * BlockLength;

    // Blocks that share one reduction. Reductions cannot overlap, because each depends on the previous hash.
    private const int GroupBlocks = 2 * ParallelBlocks;
    private const int GroupLength = GroupBlocks * BlockLength;

    // The terms x^127 + x^126 + x^121 of the POLYVAL field polynomial, as the high half of a block.
    private const ulong Polynomial = 0xC200000000000000;

    private readonly Vector128<byte>[] _roundKeys;

    // The powers H^17 … H^1. In a group of n blocks, block i is multiplied by entry 17 − n + i.
    private readonly Vector128<ulong>[] _powers = new Vector128<ulong>[GroupBlocks + 1];
    private bool _disposed;

    internal AesGcmIntrinsics(ReadOnlySpan<byte> key)
    {
        _roundKeys = ExpandKey(key);
        var h = MultiplyByX(Reverse(EncryptBlock(_roundKeys, Vector128<byte>.Zero)));
        _powers[GroupBlocks] = h;
        for (var i = GroupBlocks - 1; i >= 0; i--)
        {
            var power = new ProductSum();
            power.Add(_powers[i + 1], h);
            _powers[i] = power.Reduce();
        }
    }

    internal static bool IsSupported =>
        BitConverter.IsLittleEndian && (X86Aes.IsSupported && Pclmulqdq.IsSupported || ArmAes.IsSupported);

    internal override void Seal(ReadOnlySpan<byte> nonce, Span<byte> buffer, Span<byte> tag, ReadOnlySpan<byte> associatedData) =>
        Transform(nonce, buffer, associatedData, isSealing: true).CopyTo(tag);

    internal override bool TryOpen(
        ReadOnlySpan<byte> nonce, Span<byte> buffer, ReadOnlySpan<byte> tag, ReadOnlySpan<byte> associatedData)
    {
        // Vector comparison takes constant time.
        if (Transform(nonce, buffer, associatedData, isSealing: false) == Vector128.Create(tag))
            return true;
        buffer.Clear();
        return false;
    }

    public override void Dispose()
    {
        _disposed = true;
        CryptographicOperations.ZeroMemory(MemoryMarshal.AsBytes(_roundKeys.AsSpan()));
        CryptographicOperations.ZeroMemory(MemoryMarshal.AsBytes(_powers.AsSpan()));
    }

    /// <summary>
    /// Encrypts or decrypts in place and returns the tag. The directions differ only in whether the output or the input is hashed.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private Vector128<byte> Transform(
        ReadOnlySpan<byte> nonce, Span<byte> buffer, ReadOnlySpan<byte> associatedData, bool isSealing)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        var nonceBlock = Vector128.Create(
            MemoryMarshal.Read<uint>(nonce), MemoryMarshal.Read<uint>(nonce[4..]), MemoryMarshal.Read<uint>(nonce[8..]), 0);
        var mask = EncryptBlock(_roundKeys, WithCounter(nonceBlock, 1));
        var hash = Vector128<ulong>.Zero;
        for (var i = 0; i < associatedData.Length; i += ParallelLength)
            hash = HashPadded(hash, associatedData.Slice(i, Math.Min(ParallelLength, associatedData.Length - i)));

        // AES and GHASH use different execution units, so the CPU overlaps them.
        var counter = 2u;
        var remaining = buffer;
        for (; remaining.Length >= GroupLength; remaining = remaining[GroupLength..], counter += GroupBlocks)
        {
            var blocks = remaining[..GroupLength];
            if (!isSealing)
                hash = HashBlocks(hash, blocks);
            XorKeystream(nonceBlock, counter, blocks);
            if (isSealing)
                hash = HashBlocks(hash, blocks);
        }

        // Process the remainder and the final block, which holds both lengths in bits.
        Span<byte> tail = stackalloc byte[GroupLength + BlockLength];
        var tailBlocks = tail[..(remaining.Length <= ParallelLength ? ParallelLength : GroupLength)];
        var paddedLength = (remaining.Length + BlockLength - 1) / BlockLength * BlockLength;
        remaining.CopyTo(tail);
        if (isSealing && !remaining.IsEmpty)
        {
            XorKeystream(nonceBlock, counter, tailBlocks);
            tail[..remaining.Length].CopyTo(remaining);
            tail[remaining.Length..paddedLength].Clear();
        }
        BinaryPrimitives.WriteUInt64BigEndian(tail[paddedLength..], (ulong)associatedData.Length * 8);
        BinaryPrimitives.WriteUInt64BigEndian(tail[(paddedLength + 8)..], (ulong)buffer.Length * 8);
        hash = HashBlocks(hash, tail[..(paddedLength + BlockLength)]);
        if (!isSealing && !remaining.IsEmpty)
        {
            XorKeystream(nonceBlock, counter, tailBlocks);
            tail[..remaining.Length].CopyTo(remaining);
        }
        return Reverse(hash.AsByte()).AsByte() ^ mask;
    }

    /// <summary>XORs 8 or 16 blocks with the counter-mode keystream.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private void XorKeystream(Vector128<uint> nonceBlock, uint counter, Span<byte> blocks)
    {
        for (; !blocks.IsEmpty; blocks = blocks[ParallelLength..], counter += ParallelBlocks)
            XorEightBlocks(nonceBlock, counter, ref MemoryMarshal.GetReference(blocks));
    }

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private void XorEightBlocks(Vector128<uint> nonceBlock, uint counter, ref byte firstByte)
    {
        ref var keys = ref MemoryMarshal.GetArrayDataReference(_roundKeys);
        var rounds = _roundKeys.Length - 1;
        var k = keys;
        var b0 = WithCounter(nonceBlock, counter) ^ k;
        var b1 = WithCounter(nonceBlock, counter + 1) ^ k;
        var b2 = WithCounter(nonceBlock, counter + 2) ^ k;
        var b3 = WithCounter(nonceBlock, counter + 3) ^ k;
        var b4 = WithCounter(nonceBlock, counter + 4) ^ k;
        var b5 = WithCounter(nonceBlock, counter + 5) ^ k;
        var b6 = WithCounter(nonceBlock, counter + 6) ^ k;
        var b7 = WithCounter(nonceBlock, counter + 7) ^ k;
        for (var i = 1; i < rounds; i++)
        {
            k = Unsafe.Add(ref keys, i);
            b0 = EncryptRound(b0, k);
            b1 = EncryptRound(b1, k);
            b2 = EncryptRound(b2, k);
            b3 = EncryptRound(b3, k);
            b4 = EncryptRound(b4, k);
            b5 = EncryptRound(b5, k);
            b6 = EncryptRound(b6, k);
            b7 = EncryptRound(b7, k);
        }
        k = Unsafe.Add(ref keys, rounds);
        (EncryptLastRound(b0, k) ^ Vector128.LoadUnsafe(ref firstByte, 0)).StoreUnsafe(ref firstByte, 0);
        (EncryptLastRound(b1, k) ^ Vector128.LoadUnsafe(ref firstByte, 16)).StoreUnsafe(ref firstByte, 16);
        (EncryptLastRound(b2, k) ^ Vector128.LoadUnsafe(ref firstByte, 32)).StoreUnsafe(ref firstByte, 32);
        (EncryptLastRound(b3, k) ^ Vector128.LoadUnsafe(ref firstByte, 48)).StoreUnsafe(ref firstByte, 48);
        (EncryptLastRound(b4, k) ^ Vector128.LoadUnsafe(ref firstByte, 64)).StoreUnsafe(ref firstByte, 64);
        (EncryptLastRound(b5, k) ^ Vector128.LoadUnsafe(ref firstByte, 80)).StoreUnsafe(ref firstByte, 80);
        (EncryptLastRound(b6, k) ^ Vector128.LoadUnsafe(ref firstByte, 96)).StoreUnsafe(ref firstByte, 96);
        (EncryptLastRound(b7, k) ^ Vector128.LoadUnsafe(ref firstByte, 112)).StoreUnsafe(ref firstByte, 112);
    }

    /// <summary>Adds up to eight blocks to the hash. A partial last block is padded with zeros.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private Vector128<ulong> HashPadded(Vector128<ulong> hash, ReadOnlySpan<byte> data)
    {
        if (data.IsEmpty)
            return hash;
        Span<byte> padded = stackalloc byte[ParallelLength];
        data.CopyTo(padded);
        return HashBlocks(hash, padded[..((data.Length + BlockLength - 1) / BlockLength * BlockLength)]);
    }

    /// <summary>Adds 1 to 17 full blocks to the hash.</summary>
    /// <remarks>Inlined to keep the running hash, which is on the critical path, in a register.</remarks>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private Vector128<ulong> HashBlocks(Vector128<ulong> hash, ReadOnlySpan<byte> blocks)
    {
        var count = blocks.Length / BlockLength;
        ref var firstByte = ref MemoryMarshal.GetReference(blocks);
        ref var power = ref Unsafe.Add(ref MemoryMarshal.GetArrayDataReference(_powers), GroupBlocks + 1 - count);
        var sum = new ProductSum();
        var i = 0;
        // The running hash is XORed into the first block only, so both loops clear it after an iteration.
        if (Pclmulqdq.V256.IsSupported)
        {
            var pairs = new PairedProductSum();
            for (; i < count - 1; i += 2, hash = Vector128<ulong>.Zero)
            {
                pairs.Add(
                    ReversePair(ref Unsafe.Add(ref firstByte, i * BlockLength)) ^ hash.ToVector256(),
                    Vector256.LoadUnsafe(ref Unsafe.As<Vector128<ulong>, ulong>(ref Unsafe.Add(ref power, i))));
            }
            sum = pairs.CombineLanes();
        }
        for (; i < count; i++, hash = Vector128<ulong>.Zero)
            sum.Add(Reverse(Vector128.LoadUnsafe(ref firstByte, (nuint)(i * BlockLength))) ^ hash, Unsafe.Add(ref power, i));
        return sum.Reduce();
    }

    /// <summary>Multiplies the hash key by x in the POLYVAL field.</summary>
    private static Vector128<ulong> MultiplyByX(Vector128<ulong> v)
    {
        var (low, high) = (v[0], v[1]);
        var carry = 0 - (high >> 63); // all ones if the top bit is set, which avoids a branch
        return Vector128.Create((low << 1) ^ (carry & 1), (high << 1 | low >> 63) ^ (carry & Polynomial));
    }

    /// <summary>Expands a 16-byte or 32-byte key into round keys (FIPS 197 §5.2).</summary>
    internal static Vector128<byte>[] ExpandKey(ReadOnlySpan<byte> key)
    {
        if (key.Length is not (16 or 32))
            throw new ArgumentException("The AES key must be 16 or 32 bytes long.", nameof(key));
        var roundKeys = new Vector128<byte>[key.Length == 16 ? 11 : 15];
        var words = MemoryMarshal.Cast<Vector128<byte>, uint>(roundKeys.AsSpan());
        MemoryMarshal.Cast<byte, uint>(key).CopyTo(words);
        var keyWords = key.Length / sizeof(uint);
        var roundConstant = 1u;
        for (var i = keyWords; i < words.Length; i++)
        {
            var word = words[i - 1];
            if (i % keyWords == 0)
            {
                // Words are little-endian here, so RotWord rotates right.
                word = uint.RotateRight(SubWord(word), 8) ^ roundConstant;
                roundConstant = (roundConstant << 1) ^ ((roundConstant >> 7) * 0x11B);
            }
            else if (keyWords > 6 && i % keyWords == 4)
            {
                word = SubWord(word);
            }
            words[i] = words[i - keyWords] ^ word;
        }
        return roundKeys;
    }

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    internal static Vector128<byte> EncryptBlock(Vector128<byte>[] roundKeys, Vector128<byte> block)
    {
        block ^= roundKeys[0];
        for (var i = 1; i < roundKeys.Length - 1; i++)
            block = EncryptRound(block, roundKeys[i]);
        return EncryptLastRound(block, roundKeys[^1]);
    }

    // ShiftRows has no effect on a block with four identical columns, so a last round with a zero key performs only SubBytes.
    private static uint SubWord(uint word) => EncryptLastRound(Vector128.Create(word).AsByte(), Vector128<byte>.Zero).AsUInt32()[0];

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static Vector128<byte> WithCounter(Vector128<uint> nonceBlock, uint counter) =>
        nonceBlock.WithElement(3, BinaryPrimitives.ReverseEndianness(counter)).AsByte();

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static Vector128<ulong> Reverse(Vector128<byte> v) =>
        Vector128.Shuffle(v, Vector128.Create((byte)15, 14, 13, 12, 11, 10, 9, 8, 7, 6, 5, 4, 3, 2, 1, 0)).AsUInt64();

    // Two 128-bit loads match the preceding stores. One 256-bit load would stall store forwarding.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static Vector256<ulong> ReversePair(ref byte firstByte) =>
        Vector256.Create(Reverse(Vector128.LoadUnsafe(ref firstByte)), Reverse(Vector128.LoadUnsafe(ref firstByte, BlockLength)));

    // Sse2.IsSupported distinguishes x64 from Arm64. Every x64 CPU has SSE2, so the branch is resolved at compile time.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static Vector128<byte> EncryptRound(Vector128<byte> block, Vector128<byte> key) => Sse2.IsSupported
        ? X86Aes.Encrypt(block, key)
        : ArmAes.MixColumns(ArmAes.Encrypt(block, Vector128<byte>.Zero)) ^ key;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static Vector128<byte> EncryptLastRound(Vector128<byte> block, Vector128<byte> key) => Sse2.IsSupported
        ? X86Aes.EncryptLast(block, key)
        : ArmAes.Encrypt(block, Vector128<byte>.Zero) ^ key;

    /// <summary>Accumulates 256-bit products, so that only their sum needs to be reduced.</summary>
    [StructLayout(LayoutKind.Auto)]
    private struct ProductSum
    {
        private Vector128<ulong> _low;
        private Vector128<ulong> _middle;
        private Vector128<ulong> _high;

        public ProductSum(Vector128<ulong> low, Vector128<ulong> middle, Vector128<ulong> high) =>
            (_low, _middle, _high) = (low, middle, high);

        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        public void Add(Vector128<ulong> a, Vector128<ulong> b)
        {
            if (Sse2.IsSupported)
            {
                _low ^= Pclmulqdq.CarrylessMultiply(a, b, 0x00);
                _high ^= Pclmulqdq.CarrylessMultiply(a, b, 0x11);
                _middle ^= Pclmulqdq.CarrylessMultiply(a, b, 0x01) ^ Pclmulqdq.CarrylessMultiply(a, b, 0x10);
            }
            else
            {
                var swapped = Vector128.Shuffle(b, Vector128.Create(1ul, 0));
                _low ^= ArmAes.PolynomialMultiplyWideningLower(a.GetLower(), b.GetLower());
                _high ^= ArmAes.PolynomialMultiplyWideningUpper(a, b);
                _middle ^= ArmAes.PolynomialMultiplyWideningLower(a.GetLower(), swapped.GetLower())
                    ^ ArmAes.PolynomialMultiplyWideningUpper(a, swapped);
            }
        }

        /// <summary>Performs Montgomery reduction modulo x^128 + x^127 + x^126 + x^121 + 1, 64 bits at a time.</summary>
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        public readonly Vector128<ulong> Reduce()
        {
            // Shuffle returns zero for an out-of-range index.
            var low = _low ^ Vector128.Shuffle(_middle, Vector128.Create(2ul, 0));
            var high = _high ^ Vector128.Shuffle(_middle, Vector128.Create(1ul, 2));
            return high ^ Fold(Fold(low));
        }

        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        private static Vector128<ulong> Fold(Vector128<ulong> v)
        {
            var swapped = Vector128.Shuffle(v, Vector128.Create(1ul, 0));
            return swapped ^ (Sse2.IsSupported
                ? Pclmulqdq.CarrylessMultiply(v, Vector128.CreateScalar(Polynomial), 0x00)
                : ArmAes.PolynomialMultiplyWideningLower(v.GetLower(), Vector64.Create(Polynomial)));
        }
    }

    /// <summary>Two <see cref="ProductSum"/> sums in the lanes of 256-bit vectors.</summary>
    [StructLayout(LayoutKind.Auto)]
    private struct PairedProductSum
    {
        private Vector256<ulong> _low;
        private Vector256<ulong> _middle;
        private Vector256<ulong> _high;

        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        public void Add(Vector256<ulong> a, Vector256<ulong> b)
        {
            _low ^= Pclmulqdq.V256.CarrylessMultiply(a, b, 0x00);
            _high ^= Pclmulqdq.V256.CarrylessMultiply(a, b, 0x11);
            _middle ^= Pclmulqdq.V256.CarrylessMultiply(a, b, 0x01) ^ Pclmulqdq.V256.CarrylessMultiply(a, b, 0x10);
        }

        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        public readonly ProductSum CombineLanes() => new(
            _low.GetLower() ^ _low.GetUpper(), _middle.GetLower() ^ _middle.GetUpper(), _high.GetLower() ^ _high.GetUpper());
    }
}
