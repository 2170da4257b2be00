using System.Runtime.CompilerServices;

namespace Mosaik.Groups.Driver;

/// <summary>
/// Tracks a state machine instance across groups, to detect an instance that is shared or still has the state of an earlier group.
/// </summary>
internal sealed class StateMachineUsage
{
    private static readonly ConditionalWeakTable<object, StateMachineUsage> UsageByInstance = [];

    /// <summary>Returns the usage record for a state machine instance. The record lives as long as the instance.</summary>
    public static StateMachineUsage GetOrCreate(object machine) => UsageByInstance.GetOrCreateValue(machine);

    /// <summary>Whether the state machine may have left its initial state.</summary>
    public bool HasState
    {
        get => Volatile.Read(ref field);
        set
        {
            if (field != value) // avoids a write per batch to a field that other threads read
                Volatile.Write(ref field, value);
        }
    }

    /// <summary>The loop of the group that last used the state machine.</summary>
    public GroupLoop? Loop { get; set; }

    /// <summary>Whether the group that last used the state machine is still running.</summary>
    public bool IsInGroup => Loop is { IsStopped: false };
}
