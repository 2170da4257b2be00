using System.Diagnostics;
using System.Diagnostics.Metrics;
using Mosaik.Diagnostics;
using Mosaik.Primitives;

namespace Mosaik.AspNetCore.SignalR;

/// <summary>The <c>mosaik.signalr.*</c> metrics of one hub.</summary>
internal sealed class SignalRMetrics
{
    private readonly GuardedCounter _unconfirmed;
    private readonly TagList _failed, _assumedClosed;

    public SignalRMetrics(Meter meter, NetworkId network, string hub)
    {
        var labels = new TagList { { "network", network.ToString("S", null) }, { "hub", hub } };
        _unconfirmed = meter.CreateCounter<long>(
            "mosaik.signalr.unconfirmed", null, "Group changes and client results that an unresponsive server did not confirm.");
        (_failed, _assumedClosed) = (Result("failed"), Result("assumed_closed"));
        _unconfirmed.Add(0, _failed);
        _unconfirmed.Add(0, _assumedClosed);

        TagList Result(string result) => [.. labels, new("result", result)];
    }

    /// <summary>Counts a call that failed because the server hosting the connection did not respond.</summary>
    public void Failed() => _unconfirmed.Add(1, _failed);

    /// <summary>Counts a connection that is assumed to be closed although not all servers could be queried.</summary>
    public void AssumedClosed() => _unconfirmed.Add(1, _assumedClosed);
}
