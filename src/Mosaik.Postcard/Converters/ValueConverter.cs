using System.Diagnostics.CodeAnalysis;
using Mosaik.Postcard.Layouts;
using PolyType.Abstractions;

namespace Mosaik.Postcard.Converters;

/// <summary>The converter of a built-in type. Its codec is inlined into the loops and member accessors that use it.</summary>
internal class ValueConverter<T, TCodec> : PostcardConverter<T>
    where TCodec : struct, IValueCodec<T>
{
    public sealed override int MinimumSize => TCodec.MinimumSize;

    public sealed override void Write(ref PostcardWriter writer, in T value) => TCodec.Write(ref writer, value);

    public sealed override bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out T value) =>
        TCodec.TryRead(ref reader, out value);

    public override void WriteMany(ref PostcardWriter writer, scoped ReadOnlySpan<T> values)
    {
        foreach (var value in values)
            TCodec.Write(ref writer, value);
    }

    public override bool TryReadMany(ref PostcardReader reader, scoped Span<T> values)
    {
        for (var i = 0; i < values.Length; i++)
        {
            if (!TCodec.TryRead(ref reader, out values[i]!))
                return false;
        }

        return true;
    }

    internal sealed override MemberWriter<TOwner> CreateMemberWriter<TOwner>(Getter<TOwner, T> getter) =>
        new ValueMemberWriter<TOwner, T, TCodec>(getter);

    internal sealed override MemberReader<TOwner> CreateMemberReader<TOwner>(Setter<TOwner, T> setter) =>
        new ValueMemberReader<TOwner, T, TCodec>(setter);

    // Describes the type in the schema (layout). For a scalar, Size is not a size but a code, which here marks a string as nullable.
    internal override LayoutNode Describe(LayoutBuilder builder) => typeof(TCodec) == typeof(NullableStringCodec)
        ? BuiltInLayouts.CreateNode(typeof(T), builder) with { Size = BuiltInLayouts.NullableString }
        : BuiltInLayouts.CreateNode(typeof(T), builder);
}
