using Mosaik.Collections.Protocol;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Collections.Driver;

/// <summary>Encodes the normal form of keys (see <see cref="IKeyForms"/>), which has no trailing zeros, and whose times are UTC.</summary>
/// <remarks>The form of a local time depends on the time zone, so no result of a command may depend on this class.</remarks>
internal static class KeyForms
{
    public static PostcardSerializer Serializer { get; } =
        KeyNormalizer.CreateSerializer(KeyNormalizer.TrimZeros, static time => DateTime.SpecifyKind(time, DateTimeKind.Utc));
}

/// <summary>The forms of the keys of one type.</summary>
internal sealed class KeyForms<T> : IKeyForms
{
    /// <summary>The shared instance, or null if each key of the type has only one form.</summary>
    public static KeyForms<T>? Instance { get; } = KeyRules.Contains<T>(typeof(decimal)) || KeyRules.Contains<T>(typeof(DateTime)) ? new() : null;

    /// <summary>A converter that writes the same bytes as <see cref="Normalize"/>.</summary>
    public PostcardConverter<T> Converter { get; } = KeyForms.Serializer.GetConverter<T>();

    public byte[] Normalize(ReadOnlySpan<byte> key)
    {
        try
        {
            return Converter.TryDecode(key, out var value).IsSuccess ? Converter.Encode(in value!) : key.ToArray(); // decoding has succeeded
        }
        catch (PostcardEncodeException)
        {
            return key.ToArray(); // a key that only another release can decode or encode equals no key of this release
        }
    }
}
