using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Layouts;

/// <summary>Warns about values that change in storage, once for each type and kind of change on this node. Thread-safe.</summary>
internal sealed class ValueChangeLog(ILogger logger)
{
    private readonly ConcurrentDictionary<(Type, bool), bool> _reported = [];

    public void Report(ValueChange change)
    {
        if (_reported.ContainsKey((change.Type, change.IsLostComparer)) || !_reported.TryAdd((change.Type, change.IsLostComparer), true))
            return;
        var name = change.Member is null ? change.Type.GetDisplayName() : $"{change.Type.GetDisplayName()}.{change.Member}";
        if (change.IsLostComparer)
            LayoutsLog.ComparerLost(logger, name);
        else
            LayoutsLog.EventsDiscarded(logger, name);
    }
}
