using System.Diagnostics;
using System.Diagnostics.Metrics;
using Mosaik.Diagnostics;
using Mosaik.Primitives;

namespace Mosaik.AspNetCore.SignalR;

/// <summary>The <c>mosaik.signalr.*</c> metrics of one hub.</summary>
internal sealed class SignalRMetrics
{
    private readonly GuardedCounter _unconfirmedCounter;
    private readonly TagList _failedTags, _assumedClosedTags;

    public SignalRMetrics(Meter meter, NetworkId network, string hub)
    {
        var labels = new TagList { { "network", network.ToString("S", null) }, { "hub", hub } };
        _unconfirmedCounter = meter.CreateCounter<long>(
            "mosaik.signalr.unconfirmed", null, "Group changes and client results that an unresponsive server did not confirm.");
        (_failedTags, _assumedClosedTags) = (CreateTags("failed"), CreateTags("assumed_closed"));
        _unconfirmedCounter.Add(0, _failedTags);
        _unconfirmedCounter.Add(0, _assumedClosedTags);

        TagList CreateTags(string result) => [.. labels, new("result", result)];
    }

    /// <summary>Counts a call that failed because the server hosting the connection did not respond.</summary>
    public void RecordFailure() => _unconfirmedCounter.Add(1, _failedTags);

    /// <summary>Counts a connection that is assumed to be closed although not all servers could be queried.</summary>
    public void RecordAssumedClosed() => _unconfirmedCounter.Add(1, _assumedClosedTags);
}
