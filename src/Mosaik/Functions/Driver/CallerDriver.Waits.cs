using Microsoft.Extensions.Logging;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;

namespace Mosaik.Functions.Driver;

/// <content>Logs ejected handlers, and why calls wait. The loop's tick finds those calls, because a timer for each call would be too costly.</content>
internal sealed partial class CallerDriver
{
    private readonly WaitLog _waits = new(client.Context.TimeProvider, client.Context.Logger);

    /// <summary>The caller must not hold the lock.</summary>
    public void ReportLongWaits() => _waits.Report(LogLevel.Warning, () =>
    {
        lock (client.Lock)
        {
            var now = Context.Now;
            return _calls.Find(call => call.Route is null && now - call.StartedAt >= WaitLog.Delay) is { } waitingCall
                ? WaitReasons.Join($"No handler has accepted a call of '{name}'.", DescribeWait(waitingCall))
                : null;
        }
    });

    /// <summary>The caller must not hold the lock.</summary>
    public void ReportEjections()
    {
        CallerRoute[] ejected;
        lock (client.Lock)
        {
            ejected = [.. Routes.Where(static route => route is { IsAvailable: true, Health.IsEjected: true, IsReported: false })];
            foreach (var route in Routes)
                route.IsReported = route.Health.IsEjected;
        }

        if (ejected.Length == 0 || !Context.LogLimiter.ShouldLog($"ejection {name}", out _))
            return;
        foreach (var route in ejected)
            FunctionsLog.HandlerEjected(Context.Logger, name, route.Peer);
    }
}
