using System.Diagnostics;
using System.Globalization;

namespace Mosaik.EndToEnd.Tests;

/// <summary>Starts and kills the replicas of one group, and records their output.</summary>
internal sealed class GroupProcesses(string network, int replicas) : IAsyncDisposable
{
    private static readonly TimeSpan WaitTimeout = BusyMachine.Timeout;

    private readonly Lock _lock = new();
    private readonly List<GroupProcess> _all = [];
    private readonly List<GroupProcess> _running = [];
    private readonly GroupHistory _history = new();
    private readonly List<(Func<bool> IsMet, TaskCompletionSource Met)> _waits = [];
    private string _lastLeader = "";
    private Exception? _parseError;

    /// <summary>Maps a replica's key to its data directory. Null disables persistence.</summary>
    public Func<string, string>? DataOf { get; init; }

    /// <summary>The number of acknowledged writes.</summary>
    public int Acknowledged
    {
        get
        {
            lock (_lock)
                return _history.Acknowledged;
        }
    }

    /// <summary>How many strong reads were answered.</summary>
    public int Reads
    {
        get
        {
            lock (_lock)
                return _history.Reads;
        }
    }

    /// <summary>The longest time without a commit so far.</summary>
    public TimeSpan LongestGap
    {
        get
        {
            lock (_lock)
                return Stopwatch.GetElapsedTime(0, _history.LongestGap());
        }
    }

    /// <summary>Starts a replica, and waits until it can be reached.</summary>
    /// <param name="key">The key of a stopped replica, or null for a new identity.</param>
    public async Task StartAsync(string? key = null)
    {
        var contact = _running is [{ Address: { } address }, ..] ? address : null;
        key ??= $"{network} {_all.Count}";
        var process = GroupProcess.Start(OnLine, network, replicas, key, contact, DataOf?.Invoke(key));
        _all.Add(process);
        lock (_lock)
            _running.Add(process);
        await UntilAsync(() => process.Address is not null, "the address of a replica");
    }

    /// <summary>Waits until the running replicas are the voters and agree on a leader.</summary>
    public Task WaitForAllVotersAsync() => UntilAsync(IsComplete, "all running replicas to be the voters, with one leader");

    /// <summary>Waits until <paramref name="more"/> additional writes are acknowledged.</summary>
    public Task WaitForWritesAsync(int more)
    {
        var enough = Acknowledged + more;
        return UntilAsync(() => _history.Acknowledged >= enough, $"{more} more writes");
    }

    /// <summary>Kills the leader and returns its key, and the time until something was committed under another one.</summary>
    public async Task<(string Key, TimeSpan Gap)> KillLeaderAsync()
    {
        // A stall can start an election at any time, so the leader is read under the same lock as the condition.
        var leader = _running[0];
        await UntilAsync(
            () =>
            {
                if (!IsComplete())
                    return false;
                leader = _running.Single(p => p.Id == _running[0].Leader);
                return true;
            },
            "a leader that all voters follow");
        lock (_lock)
            _running.Remove(leader);

        await leader.KillAsync();
        var killed = Stopwatch.GetTimestamp();
        await UntilAsync(() => _lastLeader.Length > 0 && _lastLeader != leader.Id, "a commit after the kill");
        return (leader.Key, Stopwatch.GetElapsedTime(killed));
    }

    /// <summary>SIGKILL for all, at the same moment.</summary>
    public async Task KillAllAsync()
    {
        GroupProcess[] all;
        lock (_lock)
        {
            all = [.. _running];
            _running.Clear();
        }

        await Task.WhenAll(all.Select(static process => process.KillAsync()));
    }

    /// <summary>Stops every replica by SIGTERM, one after the other, and starts each again before the next one.</summary>
    public async Task RestartAllAsync()
    {
        foreach (var process in _running.ToArray())
        {
            lock (_lock)
                _running.Remove(process);
            using var deadline = new CancellationTokenSource(WaitTimeout);
            Assert.Equal(0, await process.TerminateAsync(deadline.Token));
            await StartAsync(process.Key);
            await WaitForAllVotersAsync();
        }
    }

    /// <summary>Stops the clients, reads the log from every replica, and checks the history.</summary>
    /// <returns>The violations, if any.</returns>
    public async Task<IReadOnlyList<string>> StopAndCheckAsync()
    {
        _running.ForEach(static p => p.SendLine("stop"));
        await UntilAsync(() => _running.TrueForAll(static p => p.IsStopped), "the clients to stop");
        _running.ForEach(static p => p.SendLine("all"));
        await UntilAsync(() => _running.TrueForAll(static p => p.All is not null), "all texts");
        var logs = _running.ConvertAll(static p => p.All!); // awaited above
        lock (_lock)
            return logs.TrueForAll(l => l.SequenceEqual(logs[0])) ? _history.Violations(logs[0]) : ["the logs differ"];
    }

    /// <summary>Shuts the replicas down gracefully, and returns their exit codes.</summary>
    public async Task<int[]> LeaveAsync()
    {
        using var deadline = new CancellationTokenSource(WaitTimeout);
        return await Task.WhenAll(_running.Select(p => p.LeaveAsync(deadline.Token)));
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var process in _all)
            await process.DisposeAsync();
    }

    private bool IsComplete()
    {
        var ids = _running.Select(static p => p.Id).ToHashSet();
        return _running.TrueForAll(p => ids.SetEquals(p.Voters) && p.Leader == _running[0].Leader) && ids.Contains(_running[0].Leader)
            && (DataOf is null || _running.TrueForAll(static p => p.IsCompleteAndDurable));
    }

    private void OnLine(GroupProcess process, string word, string rest)
    {
        lock (_lock)
        {
            try
            {
                ParseLine(process, word, rest);
            }
            catch (Exception error)
            {
                // Keep reading. Otherwise the process would block on its full pipe, which would look like a hanging client call.
                _parseError ??= new InvalidDataException($"A replica told '{word} {rest}'.", error);
            }

            foreach (var wait in _waits.FindAll(w => _parseError is not null || w.IsMet()))
            {
                _waits.Remove(wait);
                if (_parseError is null)
                    wait.Met.TrySetResult();
                else
                    wait.Met.TrySetException(_parseError);
            }
        }
    }

    private void ParseLine(GroupProcess process, string word, string rest)
    {
        var words = rest.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        switch (word)
        {
            case "address":
                process.Address = rest;
                break;
            case "leader":
                process.Leader = rest;
                break;
            case "roster":
                process.Voters = words;
                break;
            case "try":
                _history.Tried(words[0], Number(words[1]));
                break;
            case "ack":
                _history.WasAcknowledged(words[0], Number(words[1]));
                if (words[2] != "none")
                    _lastLeader = words[2];
                break;
            case "refused":
                _history.WasRefused(words[0]);
                break;
            case "read":
                _history.Read((int)Number(words[0]), Number(words[1]), Number(words[2]));
                break;
            case "whole":
                process.IsCompleteAndDurable = bool.Parse(rest);
                break;
            case "stopped":
                process.IsStopped = true;
                break;
            case "all":
                process.All = words;
                break;
        }
    }

    private static long Number(string text) => long.Parse(text, CultureInfo.InvariantCulture);

    private async Task UntilAsync(Func<bool> condition, string what)
    {
        var met = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (_lock)
        {
            if (_parseError is not null)
                throw _parseError;
            if (condition())
                return;
            _waits.Add((condition, met));
        }

        try
        {
            await met.Task.WaitAsync(WaitTimeout);
        }
        catch (TimeoutException)
        {
            throw new TimeoutException($"waited {WaitTimeout} for {what}; {Describe()}");
        }
    }

    private string Describe()
    {
        lock (_lock)
        {
            return string.Join("; ", _running.Select(p =>
                $"{Short(p.Id)} follows {Short(p.Leader)} among {string.Join(',', p.Voters.Select(Short))}"))
                + $"; {_history.Acknowledged} writes acknowledged";
        }

        static string Short(string? id) => id is { Length: > 8 } ? id[..8] : id ?? "?";
    }
}
