using Mosaik.Diagnostics;
using Mosaik.Functions;

namespace Mosaik.Monitoring.Protocol.Analysis;

/// <summary>Diagnoses a function from the caller's side, which also sees handlers that are missing, unreachable or written in Rust.</summary>
internal static class FunctionHealth
{
    private const int FailureThreshold = 5;

    private static readonly TimeSpan WaitThreshold = TimeSpan.FromSeconds(5);

    public static Finding? Diagnose(CallerSnapshot caller)
    {
        var subject = $"The function '{caller.Name}'";
        var isWaiting = caller.OldestWait >= WaitThreshold;
        if (caller.Handlers == 0 && (isWaiting || caller.RecentFailures > 0))
        {
            return new Finding(
                "no-handler", FindingLevel.Degraded, $"{subject} has no available handler.", caller.Problem ?? "",
                "Its calls wait until their timeout, and then fail.", "Start a service that serves the function, or correct the mismatch that the cause names.");
        }

        if (isWaiting)
        {
            return new Finding(
                "calls-waiting", FindingLevel.Degraded, $"{subject} has too little capacity.",
                $"All handlers are busy, and the oldest of {Phrases.FormatCount(caller.Waiting, "waiting call")} "
                    + $"has waited for {Phrases.FormatRounded(caller.OldestWait.TotalSeconds)} s.",
                "Its calls are delayed, and may time out.", "Add replicas, raise MaxConcurrentCalls, or repair a handler that hangs.");
        }

        return caller.RecentFailures < FailureThreshold ? null : new Finding(
            "calls-failing", FindingLevel.Degraded, $"{subject} fails every call.",
            $"The last {Phrases.FormatCount(caller.RecentFailures)} calls have failed or timed out.",
            "The reporting nodes get no results.", "Look for exceptions in the log of the handlers, and compare their duration with the caller's Timeout.");
    }
}
