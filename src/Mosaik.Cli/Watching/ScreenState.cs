using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Quic;

namespace Mosaik.Cli.Watching;

/// <summary>The display settings of <c>mosaik top</c>, which the user changes with the keyboard.</summary>
internal sealed record ScreenState
{
    private const int MaxSearchLength = 64;

    public SortMode SortMode { get; init; }

    /// <summary>Whether events are shown instead of the tables.</summary>
    public bool ShowsEvents { get; init; }

    /// <summary>Only rows that contain this text are shown.</summary>
    public string SearchText { get; init; } = "";

    public bool IsEditingSearch { get; init; }

    /// <summary>The bottom line, with the key bindings or the search prompt.</summary>
    public string Footer => IsEditingSearch
        ? $"find: {SearchText}_"
        : $"q quit  s sort ({SortMode.ToString().ToLowerInvariant()})  e {OtherViewName}  / find{SearchSuffix}";

    private string OtherViewName => ShowsEvents ? "tables" : "events";

    private string SearchSuffix => SearchText.Length > 0 ? $" ({SearchText})" : "";

    /// <summary>Returns the settings after a key press, or null if the user quits.</summary>
    public ScreenState? HandleKey(ConsoleKeyInfo key) => key switch
    {
        { Key: ConsoleKey.Escape } => IsEditingSearch || SearchText.Length > 0 ? this with { SearchText = "", IsEditingSearch = false } : null,
        { Key: ConsoleKey.Enter } => this with { IsEditingSearch = false },
        { Key: ConsoleKey.Backspace } when IsEditingSearch => this with { SearchText = SearchText[..Math.Max(0, SearchText.Length - 1)] },
        _ when IsEditingSearch && (char.IsControl(key.KeyChar) || SearchText.Length >= MaxSearchLength) => this,
        _ when IsEditingSearch => this with { SearchText = UntrustedText.SanitizeLine(SearchText + key.KeyChar) },
        { KeyChar: 'q' or 'Q' } => null,
        { KeyChar: 's' } => this with { SortMode = (SortMode)(((int)SortMode + 1) % Enum.GetValues<SortMode>().Length) },
        { KeyChar: 'e' } => this with { ShowsEvents = !ShowsEvents },
        { KeyChar: '/' } => this with { SearchText = "", IsEditingSearch = true },
        _ => this,
    };

    public bool Matches(IEnumerable<string> texts) => SearchText.Length == 0 || texts.Any(text => text.Contains(SearchText, StringComparison.OrdinalIgnoreCase));

    /// <summary>Sorts rows by the selected key, and then by name.</summary>
    public IEnumerable<T> Sort<T>(IEnumerable<T> rows, Func<T, (string Name, Level Severity, double? Load, double? Delay)> getSortKeys) => rows
        .Select(row => (Row: row, Keys: getSortKeys(row)))
        .OrderByDescending(item => SortMode switch
        {
            SortMode.Trouble => (double)item.Keys.Severity,
            SortMode.Load => item.Keys.Load,
            SortMode.Delay => item.Keys.Delay,
            _ => 0,
        })
        .ThenBy(static item => item.Keys.Name, Phrases.NaturalOrder).Select(static item => item.Row);
}

internal enum SortMode
{
    /// <summary>By health, with the most severe problems first.</summary>
    Trouble,

    Name,

    /// <summary>By CPU usage, write rate or message rate.</summary>
    Load,

    /// <summary>By round-trip time, write latency or consumer backlog.</summary>
    Delay,
}
