using System.Diagnostics.CodeAnalysis;
using Mosaik.Postcard.Layouts;
using PolyType.Abstractions;

namespace Mosaik.Postcard.Converters;

/// <summary>Encodes nullable value types and PolyType's other option types: tag 0 for none, or tag 1 and the value.</summary>
internal sealed class OptionConverter<TOption, T>(
    OptionDeconstructor<TOption, T> deconstruct,
    Func<TOption> createNone,
    Func<T, TOption> createSome,
    PostcardConverter<T> valueConverter) : ContainerConverter<TOption>(NodeKind.Option, [valueConverter])
{
    public override void Write(ref PostcardWriter writer, in TOption value)
    {
        var isSome = deconstruct(value, out var inner);
        writer.WriteOption(isSome);
        if (isSome)
            valueConverter.Write(ref writer, in inner!); // not null when isSome is true
    }

    public override bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out TOption value)
    {
        value = default;
        if (!reader.TryReadOption(out var isSome))
            return false;
        if (!isSome)
        {
            value = createNone();
            return true;
        }

        if (!valueConverter.TryRead(ref reader, out var inner))
            return false;
        value = createSome(inner);
        return true;
    }
}

/// <summary>Encodes <see cref="Optional{T}"/> as tag 0, or tag 1 followed by the value.</summary>
internal sealed class OptionalConverter<T>(PostcardConverter<T> valueConverter) : ContainerConverter<Optional<T>>(NodeKind.Option, [valueConverter])
{
    public override void Write(ref PostcardWriter writer, in Optional<T> value)
    {
        writer.WriteOption(value.HasValue);
        if (value.HasValue)
            valueConverter.Write(ref writer, value.Value);
    }

    public override bool TryRead(ref PostcardReader reader, out Optional<T> value)
    {
        value = default;
        if (!reader.TryReadOption(out var isSome))
            return false;
        if (!isSome)
            return true;
        if (!valueConverter.TryRead(ref reader, out var inner))
            return false;
        value = new Optional<T>(inner);
        return true;
    }
}
