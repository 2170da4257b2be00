using System.Diagnostics;
using Mosaik.Groups;

namespace Mosaik.EndToEnd.Member;

/// <summary>
/// Repeatedly writes a string and counts all strings with a strong read. Prints the start and end time of each call, and changes of the
/// group's status. All processes on a host share the clock.
/// </summary>
internal sealed class Client(Group<string, string, IReadOnlyList<string>> group, string name)
{
    private static readonly TimeSpan Period = TimeSpan.FromMilliseconds(30);

    private string _leader = "";
    private string _roster = "";
    private bool _isCompleteAndDurable;

    // The leader may be lost just as a write completes.
    private string Leader => group.Leader?.ToString() ?? "none";

    /// <summary>Runs until it is stopped, and finishes the calls in flight.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        using var timer = new PeriodicTimer(Period);
        for (var n = 1; !stop.IsCancellationRequested; n++)
        {
            Observe();
            await WriteAsync($"{name}-{n}");
            await CountAsync();
            await timer.WaitForNextTickAsync(CancellationToken.None);
        }
    }

    /// <summary>Reads all strings from the leader.</summary>
    public async Task<IReadOnlyList<string>> ReadAllAsync()
    {
        while (true)
        {
            await group.When.Online();
            if (await TryReadAsync("") is { } all)
                return all;
        }
    }

    /// <summary>A failed write is not retried: unless it was never submitted, it may have been executed.</summary>
    private async Task WriteAsync(string text)
    {
        Console.WriteLine($"try {text} {Stopwatch.GetTimestamp()}");
        try
        {
            await group.ExecuteAsync(text);
            Console.WriteLine($"ack {text} {Stopwatch.GetTimestamp()} {Leader}");
        }
        catch (GroupOfflineException error) when (error.Outcome == OfflineOutcome.NotSubmitted)
        {
            Console.WriteLine($"refused {text}");
        }
        catch (GroupOfflineException)
        {
            // The outcome is unknown.
        }
    }

    private async Task CountAsync()
    {
        var start = Stopwatch.GetTimestamp();
        if (await TryReadAsync(JournalMachine.Count) is [var count])
            Console.WriteLine($"read {count} {start} {Stopwatch.GetTimestamp()}");
    }

    private async Task<IReadOnlyList<string>?> TryReadAsync(string query)
    {
        try
        {
            return (await group.QueryAsync(query, Consistency.Strong)).Result;
        }
        catch (GroupQueryOfflineException<string>)
        {
            return null;
        }
    }

    private void Observe()
    {
        var leader = Leader;
        if (leader != _leader)
            Console.WriteLine($"leader {_leader = leader}");
        var roster = string.Join(' ', group.Voters.Select(voter => voter.PeerId.ToString()));
        if (roster != _roster)
            Console.WriteLine($"roster {_roster = roster}");
        if (_isCompleteAndDurable != (group.When.RosterComplete().IsMet && group.IsDurable))
            Console.WriteLine($"whole {_isCompleteAndDurable = !_isCompleteAndDurable}");
    }
}
