using Microsoft.Extensions.Logging;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;

namespace Mosaik.Functions.Driver;

/// <content>Logs why calls wait for a handler. The loop's tick finds them, because a timer for each call would be too costly.</content>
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
}
