using System.Diagnostics.CodeAnalysis;
using PolyType;

namespace Mosaik.Postcard.Converters;

/// <summary>Serializes a type by converting it to and from a surrogate type, using the type's PolyType marshaler.</summary>
internal sealed class SurrogateConverter<T, TSurrogate>(
    IMarshaler<T, TSurrogate> marshaler, PostcardConverter<TSurrogate> converter) : PostcardConverter<T>
{
    public override int MinimumSize => converter.MinimumSize;

    internal override PostcardConverter Inner => converter;

    public override void Write(ref PostcardWriter writer, in T value)
    {
        var surrogate = marshaler.Marshal(value);
        if (surrogate is null)
            NullValue.Throw<TSurrogate>();
        converter.Write(ref writer, in surrogate);
    }

    public override bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out T value) =>
        TryRead(ref reader, isOutermost: false, out value);

    // The outermost (top-level) value may lack trailing members, so its surrogate may too.
    internal override bool TryReadOutermost(ref PostcardReader reader, [MaybeNullWhen(false)] out T value) =>
        TryRead(ref reader, isOutermost: true, out value);

    private bool TryRead(ref PostcardReader reader, bool isOutermost, [MaybeNullWhen(false)] out T value)
    {
        value = default;
        var start = reader.Position;
        if (!(isOutermost ? converter.TryReadOutermost(ref reader, out var surrogate) : converter.TryRead(ref reader, out surrogate)))
            return false;
        value = marshaler.Unmarshal(surrogate);
        return value is not null || reader.Fail(PostcardError.InvalidValue, start);
    }
}
