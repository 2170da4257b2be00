using System.Security.Cryptography;

namespace Mosaik.Quic.Crypto;

/// <summary>AES header protection from the base class library. Reuses one ECB transform per key.</summary>
internal sealed class AesTransformHeaderProtection : HeaderProtection
{
    private readonly Aes _aes;
    private readonly ICryptoTransform _transform;

    // TransformBlock only accepts arrays. Reusing them is safe because only one event loop uses this object.
    private readonly byte[] _input = new byte[SampleLength];
    private readonly byte[] _output = new byte[SampleLength];

    internal AesTransformHeaderProtection(ReadOnlySpan<byte> key)
    {
        _aes = Aes.Create();
        // Encrypting one block in ECB mode is the raw AES block function that RFC 9001 §5.4.3 requires.
#pragma warning disable CA5358 // ECB only computes the mask and never encrypts a message.
        _aes.Mode = CipherMode.ECB;
#pragma warning restore CA5358
        _aes.Padding = PaddingMode.None;
        _aes.SetKey(key);
        _transform = _aes.CreateEncryptor();
    }

    internal override void ComputeMask(ReadOnlySpan<byte> sample, Span<byte> mask)
    {
        sample[..SampleLength].CopyTo(_input);
        _transform.TransformBlock(_input, 0, SampleLength, _output, 0);
        _output.AsSpan(0, MaskLength).CopyTo(mask);
    }

    public override void Dispose()
    {
        _transform.Dispose();
        _aes.Dispose();
    }
}
