using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;
using System.Security.Cryptography;

namespace Mosaik.Quic.Crypto;

/// <summary>
/// AES header protection using CPU instructions. The round keys are expanded once, so a mask costs one block encryption (a few
/// nanoseconds).
/// </summary>
internal sealed class AesIntrinsicsHeaderProtection(ReadOnlySpan<byte> key) : HeaderProtection
{
    private readonly Vector128<byte>[] _roundKeys = AesGcmIntrinsics.ExpandKey(key);

    internal override void ComputeMask(ReadOnlySpan<byte> sample, Span<byte> mask)
    {
        var words = AesGcmIntrinsics.EncryptBlock(_roundKeys, Vector128.Create(sample[..SampleLength])).AsUInt32();
        MemoryMarshal.Write(mask, words.GetElement(0));
        mask[4] = (byte)words.GetElement(1);
    }

    public override void Dispose() => CryptographicOperations.ZeroMemory(MemoryMarshal.AsBytes(_roundKeys.AsSpan()));
}
