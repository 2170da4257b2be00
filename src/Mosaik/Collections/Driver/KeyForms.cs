using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Collections.Driver;

/// <summary>Numbers and encodes the forms of keys (see <see cref="IKeyForms"/>).</summary>
/// <remarks>The form of a local time depends on the time zone, so a state machine must not use this class.</remarks>
internal static class KeyForms
{
    private const int MaxScale = 28;

    private static readonly DateTimeKind[] Kinds = [DateTimeKind.Utc, DateTimeKind.Unspecified, DateTimeKind.Local];

    // A key's forms are numbered with one digit for each of its decimals and times. Form 0 has no trailing zeros, and its times are UTC.
    [ThreadStatic]
    private static long RemainingDigits, FormCount;

    public static PostcardSerializer Serializer { get; } = KeyNormalizer.CreateSerializer(
        static number => AddZeros(KeyNormalizer.TrimZeros(number)), static time => DateTime.SpecifyKind(time, Kinds[TakeDigit(Kinds.Length)]));

    public static byte[] Encode<T>(PostcardConverter<T> converter, T key, long form, out long formCount)
    {
        (RemainingDigits, FormCount) = (form, 1);
        try
        {
            return converter.Encode(in key);
        }
        finally
        {
            (RemainingDigits, formCount) = (0, FormCount);
        }
    }

    // A sum has the larger scale of its operands, as far as it fits.
    private static decimal AddZeros(decimal number) =>
        number + new decimal(0, 0, 0, isNegative: false, (byte)(number.Scale + TakeDigit(MaxScale + 1 - number.Scale)));

    private static int TakeDigit(int radix)
    {
        (RemainingDigits, var digit) = Math.DivRem(RemainingDigits, radix);
        FormCount = Math.Min(FormCount * radix, int.MaxValue);
        return (int)digit;
    }
}

/// <summary>The forms of the keys of one type.</summary>
internal sealed class KeyForms<T> : IKeyForms
{
    /// <summary>The shared instance, or null if each key of the type has only one form.</summary>
    public static KeyForms<T>? Instance { get; } = KeyRules.Contains<T>(typeof(decimal)) || KeyRules.Contains<T>(typeof(DateTime)) ? new() : null;

    /// <summary>A converter that writes the same bytes as <see cref="Normalize"/>.</summary>
    public PostcardConverter<T> Converter { get; } = KeyForms.Serializer.GetConverter<T>();

    // A key that only another release can decode equals no key of this release.
    public byte[] Normalize(ReadOnlySpan<byte> key) =>
        Converter.TryDecode(key, out var value).IsSuccess ? Converter.Encode(in value!) : key.ToArray(); // decoding has succeeded

    public List<StoredItem> FindStored(Tree<StoredItem> items, ReadOnlySpan<byte> key)
    {
        List<StoredItem> found = [];
        if (!Converter.TryDecode(key, out var value).IsSuccess)
            return found;

        // The number of forms grows exponentially with the key's members, so reading all items can be cheaper than trying all forms.
        var normalized = KeyForms.Encode(Converter, value!, form: 0, out var formCount); // decoding has succeeded
        if (formCount > items.Count)
        {
            foreach (var item in items)
            {
                if (Normalize(item.KeyBytes).AsSpan().SequenceEqual(normalized))
                    found.Add(item);
            }

            return found;
        }

        for (var form = 0; form < formCount; form++)
        {
            if (items.TryFind(new KeyProbe(KeyForms.Encode(Converter, value!, form, out _)), out var item) && !found.Exists(other => StoredItem.CompareKeys(other, item) == 0)) // decoded above
                found.Add(item);
        }

        return found;
    }
}
