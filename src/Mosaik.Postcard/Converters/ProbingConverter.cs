using System.Diagnostics.CodeAnalysis;

namespace Mosaik.Postcard.Converters;

/// <summary>Refuses an object that shows something through a getter, such as <c>Lines =&gt; _lines</c>, that would not arrive.</summary>
/// <remarks>
/// The type alone does not tell: the field may be a cache, or be filled by the constructor from what is sent. So a value is tried: written,
/// read, and the copy compared. That happens only when a member shows more than it ever did, so types that lose nothing keep their bytes
/// and nearly their speed.
/// </remarks>
internal sealed class ProbingConverter<T>(PostcardConverter<T> inner, GetterProbe<T>[] probes) : PostcardConverter<T>
{
    /// <inheritdoc/>
    public override int MinimumSize => inner.MinimumSize;

    internal override PostcardConverter Inner => inner;

    /// <inheritdoc/>
    public override void Write(ref PostcardWriter writer, in T value)
    {
        var start = writer.Written.Length;
        inner.Write(ref writer, in value);
        foreach (var probe in probes)
        {
            if (probe.SizeIn(value) is { } size && size > probe.Proven)
                Try(probe, value, size, writer.Written[start..]);
        }
    }

    /// <inheritdoc/>
    public override bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out T value) => inner.TryRead(ref reader, out value);

    /// <inheritdoc/>
    internal override bool TryReadOutermost(ref PostcardReader reader, [MaybeNullWhen(false)] out T value) =>
        inner.TryReadOutermost(ref reader, out value);

    private void Try(GetterProbe<T> probe, T value, int size, ReadOnlySpan<byte> image)
    {
        // An image that the type itself refuses is told where it is read.
        var isRead = inner.TryDecode(image, out var copy).IsSuccess;
        if (isRead && probe.IsChanged(value, copy!)) // there is one on success
            PostcardWriter.Refuse($"The constructor of {typeof(T)} changes the member '{probe.Name}' each time it is read. Convert the value in a factory method instead.");
        if (isRead && probe.SizeIn(copy!) < size) // there is one on success
        {
            PostcardWriter.Refuse(
                $"The member '{probe.Name}' of {typeof(T)} exposes a private field and has no public setter, so its value would "
                + "be lost. Add an 'init' accessor or a constructor parameter of the same name and type, add [PropertyShape] to the field to "
                + "serialize the field, or exclude the member with [PropertyShape(Ignore = true)].");
        }

        probe.Proven = size;
    }
}
