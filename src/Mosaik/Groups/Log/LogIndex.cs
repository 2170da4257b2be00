namespace Mosaik.Groups;

/// <summary>The one-based index of an entry in the replicated log.</summary>
/// <remarks>Index 0 means "no entry" and has term 0. The wire format is an unsigned varint.</remarks>
/// <param name="Value">The numeric value.</param>
public readonly partial record struct LogIndex(ulong Value)
{
    /// <summary>Gets index 0, which means "no entry".</summary>
    public static LogIndex Zero => default;

    /// <summary>Gets the index of the first entry.</summary>
    public static LogIndex One => new(1);
}
