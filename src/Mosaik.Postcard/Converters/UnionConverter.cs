using System.Diagnostics.CodeAnalysis;
using Mosaik.Postcard.Layouts;
using PolyType;
using PolyType.Abstractions;

namespace Mosaik.Postcard.Converters;

/// <summary>Writes and reads one case of a union. An outermost (top-level) value may lack trailing members when it is read.</summary>
internal abstract class UnionCase<TUnion>(int tag)
{
    public uint Tag { get; } = (uint)tag;

    public abstract PostcardConverter Converter { get; }

    public abstract void Write(ref PostcardWriter writer, in TUnion value);

    public abstract bool TryRead(ref PostcardReader reader, bool isOutermost, [MaybeNullWhen(false)] out TUnion value);
}

/// <summary>A union case that is represented by the type <typeparamref name="TCase"/>.</summary>
internal sealed class UnionCase<TCase, TUnion>(
    int tag, IMarshaler<TCase, TUnion> marshaler, Func<PostcardConverter<TCase>> getConverter) : UnionCase<TUnion>(tag)
{
    public override PostcardConverter Converter => CaseConverter;

    // Threads that race here store equivalent converters.
    private PostcardConverter<TCase> CaseConverter => field ??= getConverter();

    public override void Write(ref PostcardWriter writer, in TUnion value) =>
        CaseConverter.Write(ref writer, marshaler.Unmarshal(value)!); // the case index guarantees a TCase

    public override bool TryRead(ref PostcardReader reader, bool isOutermost, [MaybeNullWhen(false)] out TUnion value)
    {
        value = default;
        var isRead = isOutermost ? CaseConverter.TryReadOutermost(ref reader, out var caseValue) : CaseConverter.TryRead(ref reader, out caseValue);
        if (!isRead)
            return false;
        value = marshaler.Marshal(caseValue)!; // not null, because the decoded case is not null
        return true;
    }
}

/// <summary>
/// Encodes a union (a base type with declared derived types) as the derived type's <c>DerivedTypeShape</c> tag, followed by that type's
/// fields. The tag corresponds to the variant index of a Rust enum.
/// </summary>
internal sealed class UnionConverter<TUnion>(Getter<TUnion, int> getCaseIndex, UnionCase<TUnion>[] cases)
    : PostcardConverter<TUnion>
{
    private readonly UnionCase<TUnion>?[] _byTag = IndexByTag(cases);

    // Counts only the tag, which avoids infinite recursion for recursive unions.
    public override int MinimumSize => 1;

    public override void Write(ref PostcardWriter writer, in TUnion value)
    {
        if (value is null)
            NullValue.Throw<TUnion>();
        var index = getCaseIndex(ref System.Runtime.CompilerServices.Unsafe.AsRef(in value));
        if ((uint)index >= (uint)cases.Length)
            PostcardWriter.ThrowEncodeError($"{value.GetType().GetDisplayName()} is not a declared derived type (union case) of {typeof(TUnion).GetDisplayName()}.");
        var unionCase = cases[index];
        writer.WriteVariant(unionCase.Tag);
        unionCase.Write(ref writer, in value);
    }

    public override bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out TUnion value) =>
        TryRead(ref reader, isOutermost: false, out value);

    internal override bool TryReadOutermost(ref PostcardReader reader, [MaybeNullWhen(false)] out TUnion value) =>
        TryRead(ref reader, isOutermost: true, out value);

    private bool TryRead(ref PostcardReader reader, bool isOutermost, [MaybeNullWhen(false)] out TUnion value)
    {
        var start = reader.Position;
        value = default;
        if (!reader.TryReadVariant((uint)_byTag.Length, out var tag))
            return false;
        return _byTag[tag] is { } unionCase
            ? unionCase.TryRead(ref reader, isOutermost, out value)
            : reader.Fail(PostcardError.InvalidVariant, start);
    }

    private static UnionCase<TUnion>?[] IndexByTag(UnionCase<TUnion>[] cases)
    {
        var table = new UnionCase<TUnion>?[cases.Length == 0 ? 0 : cases.Max(c => c.Tag) + 1];
        foreach (var unionCase in cases)
            table[unionCase.Tag] = unionCase;
        return table;
    }

    internal override LayoutNode Describe(LayoutBuilder builder) =>
        new(NodeKind.Union, LayoutBuilder.GetTypeName(Type),
            [.. cases.Select(c => builder.CreateMember(LayoutBuilder.GetTypeName(c.Converter.Type), c.Converter, c.Tag))]);
}
