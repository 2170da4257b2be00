using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;

namespace Mosaik.Primitives;

/// <summary>Encodes an identifier as 32 raw bytes without a length prefix. A decoded <see cref="PeerId"/> must be a valid curve point.</summary>
/// <typeparam name="T">The identifier type.</typeparam>
internal sealed class IdentifierPostcardConverter<T> : PostcardConverter<T>
    where T : struct, IIdentifier<T>
{
    public override int MinimumSize => UniqueId.Length;

    public override void Write(ref PostcardWriter writer, in T value) => value.CopyTo(writer.Take(UniqueId.Length));

    public override bool TryRead(ref PostcardReader reader, out T value)
    {
        var start = reader.Position;
        value = default;
        return reader.TryReadRaw(UniqueId.Length, out var raw)
            && (T.TryFromRaw(raw, out value) || reader.Fail(PostcardError.InvalidValue, start));
    }

    internal override LayoutNode Describe(LayoutBuilder builder) => new(NodeKind.Scalar, "id", []);
}
