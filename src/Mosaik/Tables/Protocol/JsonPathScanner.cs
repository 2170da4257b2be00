using System.Buffers;
using System.Buffers.Text;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Text;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// Locates the members of an index in a JSON value, in one pass (docs/protocol/index-keys.md#extraction). Unlike the JSON reader of .NET, the
/// scanner never throws, has no depth limit, and skips other values without validating them.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal ref struct JsonPathScanner(ReadOnlySpan<byte> json, IndexMember[] members, Span<JsonLocation> locations)
{
    public const int MaxMembers = 30; // each has a bit in a mask

    private static readonly SearchValues<byte> Structure = SearchValues.Create("\"{}[]/"u8);

    private readonly ReadOnlySpan<byte> _json = json;
    private readonly Span<JsonLocation> _locations = locations;
    private int _position;

    /// <summary>Returns false, and empty locations, if the JSON is malformed.</summary>
    public static bool Locate(ReadOnlySpan<byte> json, IndexMember[] members, Span<JsonLocation> locations)
    {
        var isWellFormed = new JsonPathScanner(json, members, locations).TryReadValue((1 << members.Length) - 1, depth: 0);
        if (!isWellFormed)
            locations.Clear();
        return isWellFormed;
    }

    public static byte ToLower(byte value) => value is >= (byte)'A' and <= (byte)'Z' ? (byte)(value | 0x20) : value;

    public static bool EqualsIgnoringAsciiCase(ReadOnlySpan<byte> left, ReadOnlySpan<byte> right)
    {
        var isEqual = left.Length == right.Length;
        for (var i = 0; isEqual && i < left.Length; i++)
            isEqual = ToLower(left[i]) == ToLower(right[i]);
        return isEqual;
    }

    /// <summary>Resolves the escapes in the content of a JSON string. Returns false for an unknown escape or an unpaired surrogate.</summary>
    public static bool TryUnescape(ReadOnlySpan<byte> text, out ReadOnlySpan<byte> result)
    {
        result = text;
        if (!text.Contains((byte)'\\'))
            return true;
        var (output, length) = (new byte[text.Length], 0);
        for (var i = 0; i < text.Length;)
        {
            if (text[i] != '\\')
                output[length++] = text[i++];
            else if (TryReadEscape(text, ref i, out var first)
                && (Rune.TryCreate(first, out var rune) || (TryReadEscape(text, ref i, out var second) && Rune.TryCreate(first, second, out rune))))
                length += rune.EncodeToUtf8(output.AsSpan(length));
            else
                return false;
        }

        result = output.AsSpan(0, length);
        return true;
    }

    private static bool TryReadEscape(ReadOnlySpan<byte> text, ref int position, out char character)
    {
        (character, var length) = text[position..] switch
        {
            [(byte)'\\', (byte)'u', _, _, _, _, ..] when Utf8Parser.TryParse(text.Slice(position + 2, 4), out ushort code, out var digits, 'x') && digits == 4 =>
                ((char)code, 6),
            [(byte)'\\', var letter, ..] when "\"\\/bfnrt"u8.IndexOf(letter) is >= 0 and var index => ("\"\\/\b\f\n\r\t"[index], 2),
            _ => ('\0', 0),
        };
        position += length;
        return length > 0;
    }

    // Bit i of the mask is set if the path of member i leads through this value. If a property is repeated, its last value applies.
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private bool TryReadValue(int mask, int depth)
    {
        var isObject = Peek() == '{';
        var start = _position;
        if (!isObject && !TrySkipValue())
            return false;
        var nestedMask = 0;
        for (var i = 0; i < members.Length; i++)
        {
            if ((mask & (1 << i)) == 0)
                continue;
            var isNested = depth < members[i].Path.Length;
            nestedMask |= isNested ? 1 << i : 0;
            if (isObject)
                _locations[i] = isNested ? new(0, 0, depth) : default;
            else
                _locations[i] = !isNested || _json[start.._position].SequenceEqual("null"u8) ? new(start, _position - start, MissingDepth: null) : default;
        }

        return !isObject || TryReadProperties(nestedMask, depth);
    }

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private bool TryReadProperties(int mask, int depth)
    {
        _position++;
        while (Peek() == '"')
        {
            var start = _position + 1;
            if (!TrySkipString(out var hasEscapes))
                return false;
            var name = _json[start..(_position - 1)];
            if ((hasEscapes && !TryUnescape(name, out name)) || !TryConsume(':'))
                return false;
            var matches = Match(name, mask, depth);
            if (!(matches == 0 ? TrySkipValue() : TryReadValue(matches, depth + 1)))
                return false;
            if (!TryConsume(','))
                break;
        }

        return TryConsume('}');
    }

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private readonly int Match(scoped ReadOnlySpan<byte> name, int mask, int depth)
    {
        var matches = 0;
        for (var i = 0; i < members.Length; i++)
        {
            if ((mask & (1 << i)) != 0 && members[i].Path[depth].Name is var wanted && wanted.Length == name.Length
                && (name.SequenceEqual(wanted) || (members[i].IgnoresNameCase && EqualsIgnoringAsciiCase(name, wanted))))
                matches |= 1 << i;
        }

        return matches;
    }

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private bool TrySkipValue()
    {
        var first = Peek();
        if (first is '"' or '{' or '[')
            return first == '"' ? TrySkipString(out _) : TrySkipContainer();
        var start = _position;
        while (_position < _json.Length && (char)_json[_position] is var next && (char.IsAsciiLetterOrDigit(next) || next is '-' or '+' or '.'))
            _position++;
        return _position > start;
    }

    private bool TrySkipContainer()
    {
        for (var depth = 0; _json[_position..].IndexOfAny(Structure) is >= 0 and var offset;)
        {
            _position += offset;
            var found = (char)_json[_position];
            if (found == '/' || (found == '"' && !TrySkipString(out _))) // a comment could hide a bracket
                return false;
            if (found == '"')
                continue;
            _position++;
            depth += found is '{' or '[' ? 1 : -1;
            if (depth == 0)
                return true;
        }

        return false;
    }

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private bool TrySkipString(out bool hasEscapes)
    {
        hasEscapes = false;

        // Each round first skips one byte: the opening quotation mark, or an escaped character.
        while (++_position < _json.Length && _json[_position..].IndexOfAny((byte)'"', (byte)'\\') is >= 0 and var offset)
        {
            _position += offset + 1;
            if (_json[_position - 1] == '"')
                return true;
            hasEscapes = true;
        }

        return false;
    }

    private bool TryConsume(char expected)
    {
        var isFound = Peek() == expected;
        _position += isFound ? 1 : 0;
        return isFound;
    }

    /// <summary>Skips whitespace, and returns the next byte, or 0 at the end.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private char Peek()
    {
        for (; _position < _json.Length; _position++)
        {
            if ((char)_json[_position] is not (' ' or '\t' or '\r' or '\n') and var next)
                return next;
        }

        return '\0';
    }
}

/// <summary>The place of a member's value in the JSON. The place is empty if the JSON has the wrong structure.</summary>
/// <param name="Start">The offset of the value.</param>
/// <param name="Length">The length of the value.</param>
/// <param name="MissingDepth">The index of the first property of the member's path that the JSON lacks, or null.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct JsonLocation(int Start, int Length, int? MissingDepth);
