using System.Globalization;

namespace Mosaik.EndToEnd.Tests.Deployments;

/// <summary>Clients that never retry: one each for the map, the state machine, a lock and Data Protection, and optionally a table and a queue.</summary>
internal sealed class Traffic : IAsyncDisposable
{
    /// <summary>The setting that adds the table and the queue to the service.</summary>
    public const string WithOrders = "Orders=true";

    private readonly Cluster _cluster;
    private readonly Findings _findings;
    private readonly TimeSpan _pause;
    private readonly CancellationTokenSource _stop = new();
    private readonly Dictionary<string, List<int>> _acknowledged = new(StringComparer.Ordinal) { ["map"] = [], ["ledger"] = [] };
    private readonly Task _clients;
    private string? _firstToken;
    private long _fencingToken;

    public Traffic(Cluster cluster, Findings findings)
    {
        (_cluster, _findings) = (cluster, findings);

        // Every pod applies every write. At the usual rate, many pods on one machine would leave a starting pod almost no CPU time.
        _pause = TimeSpan.FromMilliseconds(cluster.Serving.Length > 8 ? 2000 : 50);
        if (cluster.Settings.Contains(WithOrders, StringComparer.Ordinal))
            (_acknowledged["table"], _acknowledged["queue"]) = ([], []);
        _clients = Task.WhenAll(
            [.. _acknowledged.Select(target => RepeatAsync(n => WriteAsync(target.Key, n, target.Value))), RepeatAsync(_ => LockAsync()), RepeatAsync(ProtectAsync)]);
    }

    /// <summary>The number of acknowledged writes.</summary>
    public int Writes => _acknowledged.Values.Sum(static numbers => numbers.Count);

    /// <summary>Waits until all targets have acknowledged more writes.</summary>
    public async Task ProgressAsync()
    {
        const int More = 10;
        var goals = _acknowledged.Values.Select(static numbers => (Numbers: numbers, Count: numbers.Count + More)).ToList();
        await BusyMachine.UntilAsync(() => _clients.IsCompleted || goals.TrueForAll(static goal => goal.Numbers.Count >= goal.Count), "writes continue");
        if (_clients.IsCompleted)
            await _clients;
    }

    /// <summary>Stops the clients. Every pod must have every acknowledged write, each command once, and the first key.</summary>
    public async Task VerifyAsync()
    {
        await _stop.CancelAsync();
        await _clients;
        foreach (var pod in _cluster.Serving)
        {
            Assert.Empty(_acknowledged["map"].Except(await ReadAsync(pod, "/map")));
            var ledger = await ReadAsync(pod, "/ledger");
            Assert.Empty(_acknowledged["ledger"].Except(ledger));
            Assert.Distinct(ledger);
            Assert.Equal("first", await _cluster.SendAsync(pod, $"/unprotect/{_firstToken}"));
            if (!_acknowledged.TryGetValue("queue", out var jobs))
                continue;
            Assert.Empty(_acknowledged["table"].Except(await ReadAsync(pod, "/table")));
            await BusyMachine.UntilAsync(
                async () => await ReadAsync(pod, "/queue") is var done && !jobs.Except(done).Any() && (await ReadAsync(pod, "/archived"))[0] == done.Length,
                $"every job has run, and {pod.Name} stores each one once");
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAny(_clients); // ProgressAsync or VerifyAsync reports their exception
        _stop.Dispose();
    }

    private async Task RepeatAsync(Func<int, Task> request)
    {
        for (var number = 1; !_stop.IsCancellationRequested; number++)
        {
            await request(number);
            await Task.Delay(_pause, CancellationToken.None);
        }
    }

    private async Task WriteAsync(string target, int number, List<int> acknowledged)
    {
        if (await _cluster.SendAsync($"/{target}/{number}") is not null)
            acknowledged.Add(number);
    }

    private async Task LockAsync()
    {
        if (await _cluster.SendAsync("/lock") is not { } text)
            return;
        var token = long.Parse(text, CultureInfo.InvariantCulture);
        Assert.True(token > _fencingToken, $"The fencing token {token} follows {_fencingToken}.");
        _fencingToken = token;
    }

    /// <summary>Pods take turns, so a token is usually read by another pod than the one that issued it.</summary>
    private async Task ProtectAsync(int number)
    {
        var start = _findings.Now;
        _firstToken ??= await _cluster.SendAsync("/protect/first");
        var (text, token) = number % 2 == 0 ? ("first", _firstToken) : ($"{number}", await _cluster.SendAsync($"/protect/{number}"));
        if (token is not null && await _cluster.SendAsync($"/unprotect/{token}") is { } read && read != text)
            _findings.Failed(start, $"the token of '{text}' was read as '{read}'");
    }

    private async Task<int[]> ReadAsync(Pod pod, string path)
    {
        string? text = null;
        await BusyMachine.UntilAsync(async () => (text = await _cluster.SendAsync(pod, path)) is not null);
        return [.. text!.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(static word => int.Parse(word, CultureInfo.InvariantCulture))]; // awaited above
    }
}
