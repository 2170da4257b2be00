using System.Diagnostics.CodeAnalysis;

namespace Mosaik.Postcard.Converters;

/// <summary>
/// Rejects an object if serialization would lose or change the value of a get-only property, such as <c>Lines =&gt; _lines</c>. Each probe
/// checks one such property.
/// </summary>
/// <remarks>
/// Type metadata cannot reveal such a loss, because the field may be a cache or the constructor may fill it from serialized members. The
/// converter therefore deserializes what it has written and compares the copy with the original. The check runs only when the property
/// holds more data than in any earlier check, so its amortized cost is negligible. The encoding is not affected.
/// </remarks>
internal sealed class ProbingConverter<T>(PostcardConverter<T> inner, GetterProbe<T>[] probes) : PostcardConverter<T>
{
    public override int MinimumSize => inner.MinimumSize;

    internal override PostcardConverter Inner => inner;

    public override void Write(ref PostcardWriter writer, in T value)
    {
        var start = writer.Written.Length;
        inner.Write(ref writer, in value);
        foreach (var probe in probes)
        {
            if (probe.GetSize(value) is { } size && size > probe.VerifiedSize)
                VerifyRoundTrip(probe, value, size, writer.Written[start..]);
        }
    }

    public override bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out T value) => inner.TryRead(ref reader, out value);

    internal override bool TryReadOutermost(ref PostcardReader reader, [MaybeNullWhen(false)] out T value) =>
        inner.TryReadOutermost(ref reader, out value);

    private void VerifyRoundTrip(GetterProbe<T> probe, T value, int size, ReadOnlySpan<byte> encoded)
    {
        // A decoding failure is ignored here, and reported when the value is actually read.
        var isDecoded = inner.TryDecode(encoded, out var copy).IsSuccess;
        if (isDecoded && probe.IsChanged(value, copy!)) // copy is set on success
            PostcardWriter.ThrowEncodeError($"The constructor of {typeof(T).GetDisplayName()} changes the member '{probe.Name}' each time it is read. Convert the value in a factory method instead.");
        if (isDecoded && probe.GetSize(copy!) < size) // copy is set on success
        {
            PostcardWriter.ThrowEncodeError(
                $"The member '{probe.Name}' of {typeof(T).GetDisplayName()} exposes a private field and has no public setter, so its value would "
                + "be lost. Add an 'init' accessor or a constructor parameter of the same name and type, add [PropertyShape] to the field to "
                + "serialize the field, or exclude the member with [PropertyShape(Ignore = true)].");
        }

        probe.VerifiedSize = size;
    }
}
