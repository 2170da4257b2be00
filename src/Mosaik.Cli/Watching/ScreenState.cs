using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Quic;

namespace Mosaik.Cli.Watching;

/// <summary>The display settings of <c>mosaik top</c>, which the user changes with the keyboard.</summary>
internal sealed record ScreenState
{
    private const int MaxSearchLength = 64;

    public Sorting Sorting { get; init; }

    /// <summary>Whether events are shown instead of the tables.</summary>
    public bool ShowsEvents { get; init; }

    /// <summary>Only rows that contain this text are shown.</summary>
    public string Search { get; init; } = "";

    public bool IsTyping { get; init; }

    /// <summary>The bottom line, with the key bindings or the search prompt.</summary>
    public string Footer => IsTyping
        ? $"find: {Search}_"
        : $"q quit  s sort ({Sorting.ToString().ToLowerInvariant()})  e {(ShowsEvents ? "tables" : "events")}  / find{(Search.Length > 0 ? $" ({Search})" : "")}";

    /// <summary>Returns the settings after a key press, or null if the user quits.</summary>
    public ScreenState? HandleKey(ConsoleKeyInfo key) => key switch
    {
        { Key: ConsoleKey.Escape } => IsTyping || Search.Length > 0 ? this with { Search = "", IsTyping = false } : null,
        { Key: ConsoleKey.Enter } => this with { IsTyping = false },
        { Key: ConsoleKey.Backspace } when IsTyping => this with { Search = Search[..Math.Max(0, Search.Length - 1)] },
        _ when IsTyping => char.IsControl(key.KeyChar) || Search.Length >= MaxSearchLength ? this : this with { Search = UntrustedText.SanitizeLine(Search + key.KeyChar) },
        { KeyChar: 'q' or 'Q' } => null,
        { KeyChar: 's' } => this with { Sorting = (Sorting)(((int)Sorting + 1) % Enum.GetValues<Sorting>().Length) },
        { KeyChar: 'e' } => this with { ShowsEvents = !ShowsEvents },
        { KeyChar: '/' } => this with { Search = "", IsTyping = true },
        _ => this,
    };

    public bool Matches(IEnumerable<string> texts) => Search.Length == 0 || texts.Any(text => text.Contains(Search, StringComparison.OrdinalIgnoreCase));

    /// <summary>Sorts rows by the selected key, and then by name.</summary>
    public IEnumerable<T> Sort<T>(IEnumerable<T> rows, Func<T, (string Name, Level Severity, double? Load, double? Delay)> keysOf) => rows
        .Select(row => (Row: row, Keys: keysOf(row)))
        .OrderByDescending(item => Sorting switch
        {
            Sorting.Trouble => (double)item.Keys.Severity,
            Sorting.Load => item.Keys.Load,
            Sorting.Delay => item.Keys.Delay,
            _ => 0,
        })
        .ThenBy(static item => item.Keys.Name, Phrases.NaturalOrder).Select(static item => item.Row);
}

internal enum Sorting
{
    /// <summary>By health, with the most severe problems first.</summary>
    Trouble,

    Name,

    /// <summary>By CPU usage, write rate or message rate.</summary>
    Load,

    /// <summary>By round-trip time, write latency or consumer backlog.</summary>
    Delay,
}
