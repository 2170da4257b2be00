using System.Security.Cryptography;
using System.Text;
using Mosaik.Primitives;
using Mosaik.Workloads.Comparing;
using Mosaik.Workloads.Generation;
using Mosaik.Workloads.Kinds;

namespace Mosaik.Workloads.Running;

/// <summary>Makes the calls of one traffic, and records how they ended.</summary>
internal sealed class LoadDriver(Cluster cluster, Load load, Application application)
{
    /// <summary>The time without progress after which the open calls count as failed. It exceeds the library's default timeouts.</summary>
    private const double PatienceMs = 40_000;

    private readonly List<double> _latenciesMs = [];
    private readonly List<string> _answers = [];
    private int _started;
    private int _ended;
    private double _lastProgressMs;
    private string? _firstError;

    public bool IsFinished => _ended == load.Calls.Count || (_started > _ended && cluster.NowMs - _lastProgressMs > PatienceMs);

    public bool HasSucceeded => _answers.Count == load.Calls.Count;

    public void Start()
    {
        if (load.Callers == 0)
        {
            cluster.RunInBackground(StartWhenDueAsync);
            return;
        }

        foreach (var calls in load.Calls.GroupBy(call => call.Number % load.Callers))
        {
            cluster.RunInBackground(async () =>
            {
                foreach (var call in calls)
                    await CallAsync(call);
            });
        }
    }

    public async Task<TrafficOutcome> GetOutcomeAsync(bool hasComparableResults)
    {
        var digest = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(string.Join('\n', _answers.Order(StringComparer.Ordinal)))), 0, 6);
        var results = !hasComparableResults ? null : $"answers {digest}{(application.ReadStateAsync is { } read ? $", {await read()}" : "")}";
        return new([.. _latenciesMs.Order()], results, _firstError ?? (HasSucceeded ? null : "A call did not complete."));
    }

    private async Task StartWhenDueAsync()
    {
        var startMs = cluster.NowMs;
        foreach (var call in load.Calls)
        {
            await cluster.DelayAsync(startMs + call.DueMs - cluster.NowMs);
            cluster.RunInBackground(() => CallAsync(call));
        }
    }

    private async Task CallAsync(Call call)
    {
        var startMs = _lastProgressMs = cluster.NowMs;
        _started++;
        try
        {
            var answer = await application.CallAsync(call);
            _answers.Add(answer);
            if (answer != Application.Rejection)
                _latenciesMs.Add(Math.Round(cluster.NowMs - startMs, 2));
        }
        catch (Exception error) when (error is MosaikException or TimeoutException)
        {
            _firstError ??= error.Message;
        }

        _ended++;
        _lastProgressMs = cluster.NowMs;
    }
}
