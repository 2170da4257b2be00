namespace Mosaik.EndToEnd.Tests.Tables;

/// <summary>Three processes with data directories transfer amounts between the rows of a table and watch it, while they are killed.</summary>
[Collection("many processes")]
public sealed class KilledTableTests : IAsyncDisposable
{
    private readonly Lock _lock = new();
    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("mosaik-table-");
    private readonly Dictionary<int, GroupProcess> _running = [];
    private readonly List<string> _violations = [];
    private readonly TableHistory _history;
    private int _starts;

    public KilledTableTests() => _history = new TableHistory((invariant, detail) => _violations.Add($"{invariant}: {detail}"));

    public async ValueTask DisposeAsync()
    {
        foreach (var process in _running.Values)
            await process.DisposeAsync();
        _root.Delete(recursive: true);
    }

    [Fact(Explicit = true), Slow]
    public async Task Transactions_and_watchers_survive_kills_of_each_process_and_of_all()
    {
        int[][] rounds = [[0], [1], [2], [0, 1, 2], [2], [1], [0], [0, 1], [0, 1, 2]];
        await FillAndWorkAsync();
        foreach (var victims in rounds)
        {
            await Task.WhenAll(victims.Select(slot => _running[slot].KillAsync()));
            foreach (var slot in victims)
            {
                await _running[slot].DisposeAsync();
                _running.Remove(slot);
            }

            await FillAndWorkAsync();
        }

        var processes = _running.Values.ToList();
        processes.ForEach(static process => process.SendLine("stop"));
        await UntilAsync(() => processes.TrueForAll(static process => process.IsStopped), "the clients stop");
        await UntilAsync(
            () =>
            {
                processes.ForEach(static process => process.SendLine("all"));
                return processes.TrueForAll(process =>
                    process.All is [var dump] && TableHistory.HasExpired(dump, processes.Select(static p => p.Key)) && _history.WatchersHave(dump));
            },
            "the rows of killed processes expire, and all replicas and watchers agree");
        lock (_lock)
            _history.Check(processes[0].All![0]); // awaited above
        Assert.Empty(_violations);
        TestContext.Current.TestOutputHelper?.WriteLine($"{_history.Calls} calls of {_starts} processes are linearizable");
    }

    private async Task FillAndWorkAsync()
    {
        foreach (var slot in Enumerable.Range(0, 3).Where(slot => !_running.ContainsKey(slot)))
        {
            var name = $"p{++_starts}";
            var process = _running[slot] = new GroupProcess(
                name,
                ["table", name, _history.CheckpointOf(slot), .. _running.Values.Select(static peer => peer.Address).OfType<string>()],
                Path.Combine(_root.FullName, $"{slot}"),
                (source, word, rest) => OnLine(slot, source, word, rest));
            await UntilAsync(() => process.Address is not null, "the process starts");
        }

        await UntilAsync(() => _running.Values.All(process => _history.Registered.Contains(process.Key)), "all processes register");
        var calls = _history.Calls + 150;
        await UntilAsync(() => _history.Calls >= calls, "the clients make progress");
    }

    private void OnLine(int slot, GroupProcess process, string word, string rest)
    {
        lock (_lock)
        {
            process.IsStopped |= word == "stopped";
            if (word == "address")
                process.Address = rest;
            else if (word == "all")
                process.All = [rest];
            else
                _history.Add(slot, $"{word} {rest}");
        }
    }

    private Task UntilAsync(Func<bool> condition, string what) => BusyMachine.UntilAsync(
        () =>
        {
            lock (_lock)
                return Task.FromResult(condition());
        },
        what);
}
