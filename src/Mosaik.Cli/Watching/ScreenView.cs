using Mosaik.Monitoring.Protocol.Judging;
using Mosaik.Quic;

namespace Mosaik.Cli.Watching;

/// <summary>What somebody has chosen to see in <c>mosaik top</c>, key by key.</summary>
internal sealed record ScreenView
{
    private const int LongestSearch = 64;

    public Sorting Sorting { get; init; }

    /// <summary>Whether the events take the place of the tables.</summary>
    public bool ShowsEvents { get; init; }

    /// <summary>Only rows that have this text somewhere are shown.</summary>
    public string Search { get; init; } = "";

    public bool IsTyping { get; init; }

    /// <summary>The last line.</summary>
    public string Keys => IsTyping
        ? $"find: {Search}_"
        : $"q quit  s sort ({Sorting.ToString().ToLowerInvariant()})  e {(ShowsEvents ? "tables" : "events")}  / find{(Search.Length > 0 ? $" ({Search})" : "")}";

    /// <summary>The view after a key; null = the command ends.</summary>
    public ScreenView? After(ConsoleKeyInfo key) => key switch
    {
        { Key: ConsoleKey.Escape } => IsTyping || Search.Length > 0 ? this with { Search = "", IsTyping = false } : null,
        { Key: ConsoleKey.Enter } => this with { IsTyping = false },
        { Key: ConsoleKey.Backspace } when IsTyping => this with { Search = Search[..Math.Max(0, Search.Length - 1)] },
        _ when IsTyping => char.IsControl(key.KeyChar) || Search.Length >= LongestSearch ? this : this with { Search = ForeignText.LineOf(Search + key.KeyChar) },
        { KeyChar: 'q' or 'Q' } => null,
        { KeyChar: 's' } => this with { Sorting = (Sorting)(((int)Sorting + 1) % Enum.GetValues<Sorting>().Length) },
        { KeyChar: 'e' } => this with { ShowsEvents = !ShowsEvents },
        { KeyChar: '/' } => this with { Search = "", IsTyping = true },
        _ => this,
    };

    public bool Finds(IEnumerable<string> texts) => Search.Length == 0 || texts.Any(text => text.Contains(Search, StringComparison.OrdinalIgnoreCase));

    /// <summary>Rows in the chosen order; those that are equal in it by name.</summary>
    public IEnumerable<T> Sort<T>(IEnumerable<T> rows, Func<T, (string Name, Level Trouble, double? Load, double? Delay)> keysOf) => rows
        .Select(row => (Row: row, Keys: keysOf(row)))
        .OrderByDescending(one => Sorting switch
        {
            Sorting.Trouble => (double)one.Keys.Trouble,
            Sorting.Load => one.Keys.Load,
            Sorting.Delay => one.Keys.Delay,
            _ => 0,
        })
        .ThenBy(static one => one.Keys.Name, Words.Order).Select(static one => one.Row);
}

internal enum Sorting
{
    Trouble,
    Name,

    /// <summary>Processor, writes, items.</summary>
    Load,

    /// <summary>Round trip, time of a write, items that wait.</summary>
    Delay,
}
