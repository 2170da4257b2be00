using System.Collections.Concurrent;
using Mosaik.Groups.Protocol.Definitions;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>Tracks the data that a running group may have left behind, for the finding <c>unopened-data</c>. Thread-safe.</summary>
internal sealed class UnopenedData(GroupContext context)
{
    // Each function decides again, because the application can open the data at any time.
    private readonly ConcurrentDictionary<DataPlace, Func<NameVerdict>> _places = new(concurrencyLevel: 1, capacity: 1);

    /// <summary>Whether this process has created the group's directory.</summary>
    public bool HasNewDirectory { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>Decides on the tables that an earlier release of a database has replaced, or is null.</summary>
    public Func<NameVerdict>? ReplacedTables { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>Tracks a place if it has such data, and logs the place's first record.</summary>
    public void Track(DataPlace place, Func<NameVerdict> decide)
    {
        if (decide().UnopenedData is not { } record)
            return;
        var hasOwnEvent = record is { Group: not null, Relation: not NameRelation.DroppedName }; // event 4104 names the directory
        if (!_places.TryAdd(place, decide))
            _places[place] = decide;
        else if (!hasOwnEvent)
            DefinitionsLog.DataLeftBehind(context.Logger, context.GroupId, record.Cause, record.Advice);
    }

    /// <summary>Returns the current verdict for the data directory.</summary>
    public NameVerdict DecideForDisk() => _places.GetValueOrDefault(DataPlace.Disk)?.Invoke() ?? default;

    /// <summary>Returns the data that the application has still not opened, with at most one record for each place.</summary>
    public IEnumerable<NameRecord> Find() => _places.IsEmpty && ReplacedTables is null ? []
        : _places.ToArray().OrderBy(static place => place.Key).Select(static place => place.Value).Append(ReplacedTables)
            .Select(static decide => decide?.Invoke().UnopenedData).OfType<NameRecord>();
}
