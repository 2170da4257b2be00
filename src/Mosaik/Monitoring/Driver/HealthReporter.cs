using System.Diagnostics;
using System.Diagnostics.Metrics;
using Microsoft.Extensions.Logging;
using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Networking;
using Mosaik.Waiting;

namespace Mosaik.Monitoring.Driver;

/// <summary>Runs the evaluation of <c>mosaik status</c> in the background, and publishes the result to the log and the metrics.</summary>
internal sealed partial class HealthReporter(LocalNode node, Func<WatchSettings, Watcher> createWatcher, HealthExchange exchange, Meter meter, ILogger logger)
{
    /// <summary>Limits the label combinations, because peers supply the codes that identify findings (problems and notices).</summary>
    private const int MaxSeries = 256;

    // This evaluation runs permanently, so it polls rarely, and only the peers with which this node shares a group.
    private static readonly WatchSettings Settings = new()
    {
        Interval = HealthExchange.Interval,
        MaxRefreshInterval = HealthExchange.Interval,
        IncludesSelf = true,
        ProbesPeers = false,
        PollsOnlyMembers = true,
    };

    private readonly GuardedGauge _levelGauge = meter.CreateGauge<long>("mosaik.health.level", null, "0 if the network is healthy, 1 if degraded, 2 if unhealthy.");
    private readonly GuardedGauge _findingsGauge = meter.CreateGauge<long>("mosaik.health.findings", null, "Current findings of the health evaluation.");
    private readonly List<(string Code, Level Level)> _series = [];
    private readonly ProblemTracker _tracker = new();

    public async Task RunAsync()
    {
        var delayTimer = new Signal(node.Links.Scheduler, node.Links.TimeProvider);
        while (!node.Termination.IsCancellationRequested)
        {
            try
            {
                await delayTimer.WaitAsync(Settings.Interval, node.Termination).ConfigureAwait(false);
                var watcher = createWatcher(Settings with { HealthExchange = exchange });
                await using var disposal = watcher.ConfigureAwait(false);
                while (true)
                    Publish(exchange.Combine((await watcher.WaitForNextAsync(node.Termination).ConfigureAwait(false)).Health));
            }
            catch (Exception error)
            {
                if (node.Termination.IsCancellationRequested)
                    return;

                // Without an evaluation, the metrics must not keep reporting the last result.
                LogFailed(logger, error);
                exchange.OnFailed();
                var failure = new Problem(Level.Degraded, Summary: "", Cause: "", Impact: "", Fix: "") { Code = "check-failed" };
                RecordMetrics(new HealthAssessment([failure]));
            }
        }
    }

    private void Publish(HealthAssessment health)
    {
        RecordMetrics(health);
        var (lastingProblems, resolvedProblems) = _tracker.Update(health, node.Now); // brief problems are not logged
        foreach (var problem in resolvedProblems)
            LogResolved(logger, problem.Code, problem.Summary);
        foreach (var problem in lastingProblems)
        {
            var isNotice = problem.Level == Level.Healthy;
            var logLevel = isNotice ? LogLevel.Information : LogLevel.Warning;
            LogFinding(logger, logLevel, problem.Code, problem.Summary, problem.Cause, problem.Impact, problem.Fix);
        }
    }

    private void RecordMetrics(HealthAssessment health)
    {
        var network = node.NetworkId.ToString("S", null);
        var problemsBySeries = health.Problems.Concat(health.Notices).ToLookup(static problem => (problem.Code, problem.Level));
        _levelGauge.Record((long)health.Level, new TagList { { "network", network } });

        // Exporters keep the last value of a gauge, so a resolved finding is recorded as zero.
        _series.AddRange([.. problemsBySeries.Select(static grouping => grouping.Key).Except(_series).Take(MaxSeries - _series.Count)]);
        foreach (var series in _series)
        {
            var level = series.Level switch { Level.Healthy => "notice", Level.Degraded => "degraded", _ => "unhealthy" };
            _findingsGauge.Record(problemsBySeries[series].Count(), new TagList { { "network", network }, { "code", series.Code }, { "level", level } });
        }
    }

    [LoggerMessage(EventId = 9340, Message = "Health finding {Code}: {Summary} Cause: {Cause} Impact: {Impact} Fix: {Fix}")]
    private static partial void LogFinding(ILogger logger, LogLevel level, string code, string summary, string cause, string impact, string fix);

    [LoggerMessage(9341, LogLevel.Information, "Health finding {Code} no longer applies: {Summary}")]
    private static partial void LogResolved(ILogger logger, string code, string summary);

    [LoggerMessage(9342, LogLevel.Error, "The health evaluation has failed, and is restarted. Until it succeeds, the metrics report the finding check-failed.")]
    private static partial void LogFailed(ILogger logger, Exception error);
}
