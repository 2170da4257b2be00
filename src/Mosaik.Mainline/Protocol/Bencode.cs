using System.Buffers;
using System.Globalization;
using System.Text;

namespace Mosaik.Mainline.Protocol;

/// <summary>Reads and writes <see cref="BencodeValue"/>.</summary>
/// <remarks>
/// The writer emits the canonical form. The reader also accepts unsorted and duplicate keys (the last duplicate wins). It rejects
/// non-canonical integers and nesting deeper than 8 levels.
/// </remarks>
internal static class Bencode
{
    private const int MaxDepth = 8;
    private const int MaxDigits = 20; // a 64-bit integer with its sign

    public static byte[] Write(BencodeValue value)
    {
        var output = new ArrayBufferWriter<byte>();
        Write(value, output);
        return output.WrittenSpan.ToArray();
    }

    /// <summary>Parses one value. Returns null if the input is malformed or has trailing bytes.</summary>
    public static BencodeValue? Read(ReadOnlyMemory<byte> bytes)
    {
        var offset = 0;
        var value = Read(bytes, ref offset, 1);
        return offset == bytes.Length ? value : null;
    }

    private static void Write(BencodeValue value, ArrayBufferWriter<byte> output)
    {
        switch (value)
        {
            case BencodeValue.Integer { Value: var number }:
                WriteText(output, string.Create(CultureInfo.InvariantCulture, $"i{number}e"));
                break;
            case BencodeValue.Bytes { Value: var bytes }:
                WriteText(output, string.Create(CultureInfo.InvariantCulture, $"{bytes.Length}:"));
                output.Write(bytes.Span);
                break;
            case BencodeValue.Sequence { Items: var items }:
                WriteText(output, "l");
                foreach (var item in items)
                    Write(item, output);
                WriteText(output, "e");
                break;
            case BencodeValue.Dictionary { Items: var entries }:
                WriteText(output, "d");
                foreach (var (key, item) in entries)
                {
                    Write(new BencodeValue.Bytes(Encoding.Latin1.GetBytes(key)), output);
                    Write(item, output);
                }

                WriteText(output, "e");
                break;
        }
    }

    private static void WriteText(ArrayBufferWriter<byte> output, string text) => output.Write(Encoding.ASCII.GetBytes(text));

    private static BencodeValue? Read(ReadOnlyMemory<byte> bytes, ref int offset, int depth)
    {
        if (offset >= bytes.Length)
            return null;
        switch (bytes.Span[offset])
        {
            case (byte)'i':
                offset++;
                return ReadNumber(bytes.Span, ref offset, 'e') is { } number ? new BencodeValue.Integer(number) : null;
            case (byte)'l' when depth <= MaxDepth:
                offset++;
                return ReadList(bytes, ref offset, depth);
            case (byte)'d' when depth <= MaxDepth:
                offset++;
                return ReadDictionary(bytes, ref offset, depth);
            default:
                return ReadBytes(bytes, ref offset) is { } text ? new BencodeValue.Bytes(text) : null;
        }
    }

    private static BencodeValue.Sequence? ReadList(ReadOnlyMemory<byte> bytes, ref int offset, int depth)
    {
        var items = new List<BencodeValue>();
        while (!TryReadEndMarker(bytes.Span, ref offset))
        {
            if (Read(bytes, ref offset, depth + 1) is not { } item)
                return null;
            items.Add(item);
        }

        return new BencodeValue.Sequence(items);
    }

    private static BencodeValue.Dictionary? ReadDictionary(ReadOnlyMemory<byte> bytes, ref int offset, int depth)
    {
        var entries = new BencodeValue.Dictionary();
        while (!TryReadEndMarker(bytes.Span, ref offset))
        {
            if (ReadBytes(bytes, ref offset) is not { } key || Read(bytes, ref offset, depth + 1) is not { } item)
                return null;
            entries.Set(Encoding.Latin1.GetString(key.Span), item);
        }

        return entries;
    }

    private static bool TryReadEndMarker(ReadOnlySpan<byte> bytes, ref int offset)
    {
        if (offset >= bytes.Length || bytes[offset] != (byte)'e')
            return false;
        offset++;
        return true;
    }

    private static ReadOnlyMemory<byte>? ReadBytes(ReadOnlyMemory<byte> bytes, ref int offset)
    {
        if (ReadNumber(bytes.Span, ref offset, ':') is not { } length || length < 0 || length > bytes.Length - offset)
            return null;
        var text = bytes.Slice(offset, (int)length);
        offset += (int)length;
        return text;
    }

    private static long? ReadNumber(ReadOnlySpan<byte> bytes, ref int offset, char terminator)
    {
        var rest = bytes[offset..];
        var length = rest[..Math.Min(rest.Length, MaxDigits + 1)].IndexOf((byte)terminator);
        if (length <= 0)
            return null;
        var digits = rest[..length];
        offset += length + 1;
        var isNegative = digits[0] == (byte)'-';
        var magnitude = isNegative ? digits[1..] : digits;
        var isCanonical = magnitude is [(byte)'0'] ? !isNegative : magnitude is [>= (byte)'1' and <= (byte)'9', ..];
        return isCanonical && long.TryParse(digits, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var value)
            ? value
            : null;
    }
}
