using System.Text;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// Writes the members of index keys as bytes that sort like the values (docs/protocol/index-keys.md#encoding). The methods whose names start
/// with Write return true only to allow chaining.
/// </summary>
internal static class IndexKeyWriter
{
    public const byte Null = 0, Invalid = 0xfe;
    public const int MaxOrderedBytes = 512;
    public const int MaxMemberBytes = 2 + (2 * MaxOrderedBytes) + UniqueId.Length;

    private const byte False = 1, True = 2, BytesTag = 3;
    private const byte Terminator = 0, Escape = 1, HashMarker = 2;

    public static Int128 ToInteger(IConvertible value) =>
        value.GetTypeCode() == TypeCode.UInt64 ? (Int128)value.ToUInt64(provider: null) : (Int128)value.ToInt64(provider: null);

    public static bool WriteBoolean(ref PostcardWriter writer, bool value)
    {
        writer.WriteByte(value ? True : False);
        return true;
    }

    public static bool WriteGuid(ref PostcardWriter writer, Guid id)
    {
        writer.WriteByte(BytesTag);
        return id.TryWriteBytes(writer.Take(16), bigEndian: true, out _);
    }

    public static bool WriteDecimal(ref PostcardWriter writer, decimal number) =>
        TableKeyEncoder.WriteNumber(ref writer, (Int128)number) && TableKeyEncoder.WriteNumber(ref writer, (Int128)((number - decimal.Truncate(number)) * 1e28m));

    public static bool WriteString(ref PostcardWriter writer, scoped ReadOnlySpan<byte> text, bool ignoresCase)
    {
        if (ignoresCase && text.ContainsAnyInRange((byte)'A', (byte)'Z'))
        {
            var lowercase = text.Length <= MaxOrderedBytes ? stackalloc byte[text.Length] : new byte[text.Length];
            for (var i = 0; i < text.Length; i++)
                lowercase[i] = JsonPathScanner.ToLower(text[i]);
            return WriteString(ref writer, lowercase, ignoresCase: false);
        }

        writer.WriteByte(BytesTag);
        var rest = text[..Math.Min(text.Length, MaxOrderedBytes)];
        while (rest.IndexOfAny(Terminator, Escape) is >= 0 and var index)
        {
            writer.WriteRaw(rest[..index]);
            writer.WriteRaw([Escape, (byte)(rest[index] + 1)]);
            rest = rest[(index + 1)..];
        }

        writer.WriteRaw(rest);
        writer.WriteByte(text.Length > MaxOrderedBytes ? HashMarker : Terminator);
        if (text.Length > MaxOrderedBytes)
            UniqueId.Hash(text[MaxOrderedBytes..]).CopyTo(writer.Take(UniqueId.Length));
        return true;
    }

    /// <summary>Whether a member's key ends in a hash, so that it is not ordered among the keys with the same start.</summary>
    public static bool IsHashed(ReadOnlySpan<byte> key)
    {
        if (key.Length <= MaxOrderedBytes)
            return false;
        var position = 1;
        for (var count = 0; count < MaxOrderedBytes && key[position] != Terminator; count++)
            position += key[position] == Escape ? 2 : 1;
        return key[position] == HashMarker;
    }

    public static bool WriteString(ref PostcardWriter writer, scoped ReadOnlySpan<char> text, bool ignoresCase)
    {
        var length = Encoding.UTF8.GetByteCount(text);
        var bytes = length <= MaxOrderedBytes ? stackalloc byte[length] : new byte[length];
        Encoding.UTF8.GetBytes(text, bytes);
        return WriteString(ref writer, bytes, ignoresCase);
    }
}
