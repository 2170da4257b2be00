using System.Collections.Concurrent;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Definitions;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Storage.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Storage.Driver;

/// <summary>
/// Compares the names that a .NET host registers with those of the last release that became ready on this data directory
/// (docs/protocol/definitions.md#registered-names). Thread-safe. The first comparison blocks, unless <see cref="Load"/> has run.
/// </summary>
internal sealed class RegisteredNames(GroupsContext context, NodeDataDirectory dataDirectory, IReadOnlySet<string> names)
{
    public const string FileName = "names", ReplacementsFileName = "replaced-names";

    private const int MaxReplacements = 256;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100), ShutdownTimeout = TimeSpan.FromSeconds(2);

    private readonly Lazy<HashSet<string>> _previousLines = new(() => [with(StringComparer.Ordinal), .. ReadLines(dataDirectory, FileName)], LazyThreadSafetyMode.PublicationOnly);
    private readonly Lazy<string[]> _previousReplacements = new(() => ReadLines(dataDirectory, ReplacementsFileName), LazyThreadSafetyMode.PublicationOnly);
    private readonly ConcurrentDictionary<string, bool> _tableLines = new(StringComparer.Ordinal), _replacements = new(StringComparer.Ordinal);
    private readonly Lock _lock = new();
    private Task _write = Task.CompletedTask;
    private bool _isStopping;

    public bool HasReplacements => _previousReplacements.Value.Length > 0;

    public void Load() => _ = (_previousLines.Value, _previousReplacements.Value);

    public void Remember(IEnumerable<NameRecord> records)
    {
        foreach (var replacement in records.Select(static record => record.Replacement).OfType<NameReplacement>())
            _replacements[Format(replacement)] = true;
    }

    public bool WasReplaced(NameReplacement replacement) => HasReplacements && _previousReplacements.Value.Contains(Format(replacement), StringComparer.Ordinal);

    public bool IsAdded(string? name) => name is not null && names.Contains(name) && !_previousLines.Value.Contains(FormatName(name));

    public bool IsDropped(string? name) => name is not null && !names.Contains(name) && _previousLines.Value.Contains(FormatName(name));

    public bool IsTableAdded(string database, string table) => FormatTable(database, table) is var line && _tableLines.ContainsKey(line) && !_previousLines.Value.Contains(line);

    public bool IsTableDropped(string database, string table) => FormatTable(database, table) is var line && !_tableLines.ContainsKey(line) && _previousLines.Value.Contains(line);

    /// <summary>Adds the tables of a database, if the host registers that database.</summary>
    public void AddTables(string database, IEnumerable<string> tables)
    {
        foreach (var table in names.Contains(database) ? tables : [])
            _tableLines[FormatTable(database, table)] = true;
    }

    /// <summary>Stores the names once the node is ready. A release that is refused therefore does not replace the names of its predecessor.</summary>
    public async Task StoreWhenReadyAsync(Func<bool> isReady, Task nodeCompletion, CancellationToken stopToken)
    {
        var timer = new Signal(context.Scheduler, context.TimeProvider);
        do
        {
            await timer.WaitAsync(PollInterval, stopToken).ConfigureAwait(false);
            if (nodeCompletion.IsCompleted)
                return;
        }
        while (!isReady());

        lock (_lock)
        {
            if (_isStopping)
                return;
            _write = dataDirectory.Workers.RunAsync(Store).AsTask();
        }

        try
        {
            await _write.WaitAsync(stopToken).ConfigureAwait(false);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            DefinitionsLog.NamesNotStored(context.Logger, error, dataDirectory.Root.Path);
        }

        void Store()
        {
            if (!_replacements.IsEmpty)
                WriteLines(ReplacementsFileName, _previousReplacements.Value.Union(_replacements.Keys.Order(StringComparer.Ordinal), StringComparer.Ordinal).TakeLast(MaxReplacements));
            string[] lines = [.. names.Select(FormatName).Concat(_tableLines.Keys).Order(StringComparer.Ordinal)];
            if (!_previousLines.Value.SetEquals(lines))
                WriteLines(FileName, lines);
        }

        void WriteLines(string file, IEnumerable<string> lines) => TextFile.WriteText(dataDirectory.Root, file, string.Concat(lines.Select(static line => line + "\n")));
    }

    /// <summary>Prevents a later write, and waits for a running one. A hung disk does not block the shutdown.</summary>
    public async Task StopAsync()
    {
        lock (_lock)
            _isStopping = true;

        // A failure loses nothing, because the next start stores the names again.
        await _write.WaitAsync(ShutdownTimeout, context.TimeProvider).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private static string[] ReadLines(NodeDataDirectory directory, string file) => (TextFile.ReadText(directory.Root, file) ?? "").Split('\n', StringSplitOptions.RemoveEmptyEntries);

    private static string Format(NameReplacement replacement) =>
        $"{(replacement.Database.Length == 0 ? FormatName(replacement.Added) : FormatTable(replacement.Database, replacement.Added))} {Uri.EscapeDataString(replacement.Dropped)}";

    // The escaping keeps spaces and line breaks out of a name.
    private static string FormatName(string name) => $"name {Uri.EscapeDataString(name)}";

    private static string FormatTable(string database, string table) => $"table {Uri.EscapeDataString(database)} {Uri.EscapeDataString(table)}";
}
