using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Runtime.InteropServices;
using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>
/// A position in the change feed of a group, which is valid on every member and across restarts. Store it as its <see cref="Token"/>, or
/// serialize it as JSON. The default value is the position before the group's first command.
/// </summary>
/// <remarks>
/// A log index alone is not enough to resume, because a rollback or a restore gives the same index to another command. A checkpoint also
/// identifies the log, so that the feed can report a gap in that case.
/// </remarks>
[StructLayout(LayoutKind.Auto)]
public readonly record struct GroupCheckpoint
{
    internal GroupCheckpoint(LogCursor position, ulong logId, ulong digest) => (Position, LogId, Digest) = (position, logId, digest);

    /// <summary>Gets the checkpoint as opaque text of at most 67 characters, which is safe in a URL.</summary>
    /// <exception cref="FormatException">The assigned text is not a checkpoint.</exception>
    public string Token
    {
        get => string.Create(CultureInfo.InvariantCulture, $"{Position.Index.Value:x}-{Position.Term.Value:x}-{LogId:x}-{Digest:x}");
        init => this = Parse(value);
    }

    /// <summary>The last log entry that the reader has passed.</summary>
    internal LogCursor Position { get; }

    /// <summary>Distinguishes logs that use the same terms, or is 0 if the term is sufficient or the log has no id.</summary>
    internal ulong LogId { get; }

    /// <summary>The hash of the command at <see cref="Position"/>, or 0 if the position is that of a snapshot.</summary>
    internal ulong Digest { get; }

    /// <summary>Parses a <see cref="Token"/>.</summary>
    /// <param name="token">The text.</param>
    /// <returns>The checkpoint.</returns>
    /// <exception cref="FormatException">The text is not a checkpoint.</exception>
    public static GroupCheckpoint Parse(string token) =>
        TryParse(token, out var checkpoint) ? checkpoint : throw new FormatException("The text must be the Token of a GroupCheckpoint.");

    /// <summary>Parses a <see cref="Token"/> without throwing.</summary>
    /// <param name="token">The text.</param>
    /// <param name="checkpoint">The checkpoint, or the default value if parsing fails.</param>
    /// <returns>Whether the text is a checkpoint.</returns>
    public static bool TryParse([NotNullWhen(true)] string? token, out GroupCheckpoint checkpoint)
    {
        checkpoint = default;
        var numbers = token?.Length > SettingText.MaxScalarLength ? null : token?.Trim().Split('-', 5).Select(ParseHex).ToArray();
        if (numbers is not [{ } index, { } term, { } logId, { } digest] || (index == 0 && (term | logId | digest) != 0))
            return false;
        checkpoint = new GroupCheckpoint(new LogCursor(new Term(term), new LogIndex(index)), logId, digest);
        return true;

        static ulong? ParseHex(string text) =>
            ulong.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var number) ? number : null;
    }

    /// <summary>Returns the <see cref="Token"/>.</summary>
    /// <returns>The string representation.</returns>
    public override string ToString() => Token;
}
