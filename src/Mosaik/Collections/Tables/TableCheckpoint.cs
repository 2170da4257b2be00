using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Runtime.InteropServices;

namespace Mosaik.Collections;

/// <summary>
/// A position in the change feed of a table, which is valid on every member and across restarts. Store it as its <see cref="Token"/>, or
/// serialize it as JSON. The default value starts the feed with a reset.
/// </summary>
[StructLayout(LayoutKind.Auto)]
public readonly record struct TableCheckpoint
{
    internal TableCheckpoint(ulong epoch, ulong observed, ulong delivered) => (Epoch, Observed, Delivered) = (epoch, observed, delivered);

    /// <summary>Gets the checkpoint as opaque text of at most 50 characters, which is safe in a URL.</summary>
    /// <exception cref="FormatException">The assigned text is not a checkpoint.</exception>
    public string Token
    {
        get => string.Create(CultureInfo.InvariantCulture, $"{Epoch:x}-{Observed:x}-{Delivered:x}");
        init => this = Parse(value);
    }

    /// <summary>The epoch of the state that issued the checkpoint.</summary>
    internal ulong Epoch { get; }

    /// <summary>The revision of that state.</summary>
    internal ulong Observed { get; }

    /// <summary>The revision up to which the reader has that state's changes.</summary>
    internal ulong Delivered { get; }

    /// <summary>Parses a <see cref="Token"/>.</summary>
    /// <param name="token">The text.</param>
    /// <returns>The checkpoint.</returns>
    /// <exception cref="FormatException">The text is not a checkpoint.</exception>
    public static TableCheckpoint Parse(string token) =>
        TryParse(token, out var checkpoint) ? checkpoint : throw new FormatException("The text must be the Token of a TableCheckpoint.");

    /// <summary>Parses a <see cref="Token"/> without throwing.</summary>
    /// <param name="token">The text.</param>
    /// <param name="checkpoint">The checkpoint, or the default value if the text is not one.</param>
    /// <returns>Whether the text is a checkpoint.</returns>
    public static bool TryParse([NotNullWhen(true)] string? token, out TableCheckpoint checkpoint)
    {
        checkpoint = default;
        if (token?.Trim().Split('-', 4).Select(NumberOf).ToArray() is not [{ } epoch, { } observed, { } delivered] || delivered > observed)
            return false;
        checkpoint = new TableCheckpoint(epoch, observed, delivered);
        return true;

        static ulong? NumberOf(string text) => ulong.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var number) ? number : null;
    }

    /// <summary>Returns the <see cref="Token"/>.</summary>
    /// <returns>The string representation.</returns>
    public override string ToString() => Token;
}
