using Mosaik.Postcard;

namespace Mosaik.Primitives;

/// <summary>Encodes a signature as 64 raw bytes without a length prefix.</summary>
internal sealed class SignaturePostcardConverter : PostcardConverter<Signature>
{
    public override int MinimumSize => Signature.Length;

    public override void Write(ref PostcardWriter writer, in Signature value) => value.CopyTo(writer.Take(Signature.Length));

    public override bool TryRead(ref PostcardReader reader, out Signature value)
    {
        var success = reader.TryReadRaw(Signature.Length, out var raw);
        value = success ? Signature.FromRaw(raw) : default;
        return success;
    }
}
