using System.Runtime.CompilerServices;
using Mosaik.Collections.Protocol;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// Compresses the JSON of one table's rows in memory. All rows repeat the same <i>separators</i>, the text between two scalars, so each separator
/// becomes a code. For example, <c>{"Name":"Ada","Age":36}</c> becomes the code of <c>{"Name":"</c>, <c>Ada</c>, the code of <c>","Age":</c>, and <c>36}</c>.
/// </summary>
/// <remarks>
/// <para>A code is a control character, which compact JSON never contains. Any other input is restored exactly too, or is not compressed.</para>
/// <para>The codes are local to a replica, and never reach a log, a snapshot or the wire. A code never changes, so any thread can decompress
/// a published row while the table adds codes.</para>
/// </remarks>
internal sealed class CompressionDictionary
{
    /// <summary>The number of codes. Further separators stay uncompressed.</summary>
    public const int Capacity = Escape + 256;

    private const byte Escape = 0x1f; // the lower bytes are codes, and this byte starts a code of two bytes
    private const int MinSeparatorBytes = 3, MaxSeparatorBytes = 64;

    private readonly Dictionary<byte[], int>.AlternateLookup<ReadOnlySpan<byte>> _codes =
        new Dictionary<byte[], int>(EncodedKeyComparer.Instance).GetAlternateLookup<ReadOnlySpan<byte>>();

    private byte[][] _separators = []; // replaced instead of modified, because other threads read it

    /// <summary>Returns the compressed length, or null if the input cannot be compressed.</summary>
    /// <param name="json">Any bytes.</param>
    /// <param name="target">At least as many bytes.</param>
    /// <param name="maxCodes">The size up to which the dictionary may grow.</param>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public int? Compress(ReadOnlySpan<byte> json, Span<byte> target, int maxCodes)
    {
        if (json is not [(byte)'{' or (byte)'[', ..] || json.ContainsAnyInRange((byte)0, Escape))
            return null;
        var (length, isString, likelyCode) = (0, false, 0);
        while (!json.IsEmpty)
        {
            (var start, var end, isString) = FindScalar(json, position: isString ? 1 : 0); // skips the closing quote of the previous scalar

            // Most rows repeat the separators in the order in which they were added.
            var isLikely = likelyCode < _separators.Length && json[..start].SequenceEqual(_separators[likelyCode]);
            var found = isLikely ? likelyCode : FindOrAddCode(json[..start], maxCodes);
            likelyCode = (found + 1) ?? likelyCode;
            if (found is not { } code)
            {
                start = 0;
            }
            else if (code < Escape)
            {
                target[length++] = (byte)code;
            }
            else
            {
                target[length++] = Escape;
                target[length++] = (byte)(code - Escape);
            }

            json[start..end].CopyTo(target[length..]);
            length += end - start;
            json = json[end..];
        }

        return length;
    }

    /// <summary>Restores the input of <see cref="Compress"/>, for which <paramref name="target"/> must have room.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public void Decompress(ReadOnlySpan<byte> compressed, Span<byte> target)
    {
        var separators = _separators;
        while (compressed.IndexOfAnyInRange((byte)0, Escape) is >= 0 and var position)
        {
            compressed[..position].CopyTo(target);
            var isLongCode = compressed[position] == Escape;
            var separator = separators[isLongCode ? Escape + compressed[position + 1] : compressed[position]];
            separator.CopyTo(target[position..]);
            target = target[(position + separator.Length)..];
            compressed = compressed[(position + (isLongCode ? 2 : 1))..];
        }

        compressed.CopyTo(target);
    }

    /// <summary>Returns the next scalar without its quotes, or an empty range at the end. The end of the range is never 0.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private static (int Start, int End, bool IsString) FindScalar(ReadOnlySpan<byte> json, int position)
    {
        while (position < json.Length)
        {
            switch (json[position])
            {
                case (byte)'{' or (byte)'}' or (byte)'[' or (byte)']' or (byte)',':
                    position++;
                    break;
                case (byte)'"':
                    var end = FindClosingQuote(json, position + 1);
                    if (json[end..] is not [_, (byte)':', ..])
                        return (position + 1, end, true);
                    position = end + 2; // the string is a property name
                    break;
                default:
                    return (position, json[position..].IndexOfAny(",]}"u8) is >= 0 and var length ? position + length : json.Length, false);
            }
        }

        return (json.Length, json.Length, false);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int FindClosingQuote(ReadOnlySpan<byte> json, int position)
    {
        while (position < json.Length && json[position..].IndexOfAny((byte)'"', (byte)'\\') is >= 0 and var offset)
        {
            if (json[position + offset] == '"')
                return position + offset;
            position += offset + 2;
        }

        return json.Length;
    }

    private int? FindOrAddCode(ReadOnlySpan<byte> separator, int maxCodes)
    {
        if (separator.Length is < MinSeparatorBytes or > MaxSeparatorBytes)
            return null;
        if (_codes.TryGetValue(separator, out var code))
            return code;
        if (_separators.Length >= Math.Min(maxCodes, Capacity))
            return null;
        byte[][] separators = [.. _separators, separator.ToArray()];
        _separators = separators;
        return _codes.Dictionary[separators[^1]] = separators.Length - 1;
    }
}
