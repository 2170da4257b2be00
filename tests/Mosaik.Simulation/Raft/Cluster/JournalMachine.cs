using System.Globalization;
using System.Text;
using Mosaik.Groups;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Simulation.Raft.Cluster;

/// <summary>A state machine whose state is the list of applied commands, as strings.</summary>
internal sealed class JournalMachine : IRaftMachine, IBuiltInMachine
{
    private readonly List<string> _state = [];
    private readonly List<(ulong Index, Term Term)> _positions = [];

    public LeadershipPreference Preference { get; set; }

    /// <summary>Whether it can be rebuilt.</summary>
    public bool IsResettable { get; set; } = true;

    /// <summary>How often it was rebuilt.</summary>
    public int Resets { get; private set; }

    public IReadOnlyList<string> State => _state;

    /// <summary>The log position that the core passed with each applied command.</summary>
    public IReadOnlyList<(ulong Index, Term Term)> Positions => _positions;

    public IBuiltInMachine BuiltIn => this;

    public long? StateBytes => 0; // these worlds have no quota

    public RestoreRule? RestoreRule => null;

    public List<SharedValue> CopiedValues { get; } = [];

    public bool IsHousekeeping(ReadOnlySpan<byte> command) => false;

    public bool TryUnload()
    {
        Load([]);
        return true;
    }

    /// <summary>Replaces the state with that of another state machine.</summary>
    public void CopyFrom(JournalMachine other)
    {
        _state.Clear();
        _state.AddRange(other._state);
        _positions.Clear();
        _positions.AddRange(other._positions);
    }

    /// <summary>The state as lines.</summary>
    public string[] Save() => [.. _state.Select((command, i) => $"{_positions[i].Index} {_positions[i].Term.Value} {command}")];

    /// <summary>Replaces the state by saved lines.</summary>
    public void Load(IEnumerable<string> lines)
    {
        _state.Clear();
        _positions.Clear();
        foreach (var line in lines)
        {
            var parts = line.Split(' ', 3);
            _positions.Add((ulong.Parse(parts[0], CultureInfo.InvariantCulture), new Term(ulong.Parse(parts[1], CultureInfo.InvariantCulture))));
            _state.Add(parts[2]);
        }
    }

    public static ReadOnlyMemory<byte> Encode(string command) => Encoding.UTF8.GetBytes(command);

    public static string Decode(ReadOnlySpan<byte> command) => Encoding.UTF8.GetString(command);

    /// <summary>The calls whose replies were delivered, with the log range of their commands.</summary>
    public Dictionary<object, LogRange> Answered { get; } = [];

    public void DeliverReplies(object call, LogRange assignedRange) => Answered.Add(call, assignedRange);

    public void ApplyBatch(ReadOnlySpan<ReadOnlyMemory<byte>> commands, in RaftApplyContext context)
    {
        var index = context.Committed.Index.Value;
        foreach (var command in commands)
        {
            _state.Add(Decode(command.Span));
            _positions.Add((++index, context.Term));
        }
    }

    /// <summary>How many more commands and queries fit into the current step, or null if steps are unlimited.</summary>
    public int? StepBudget { get; set; }

    public bool IsStepOver() => StepBudget <= 0;

    public int ApplyUntilStepIsOver(ReadOnlySpan<ReadOnlyMemory<byte>> commands, in RaftApplyContext context)
    {
        var count = Math.Clamp(StepBudget ?? commands.Length, 1, commands.Length);
        ApplyBatch(commands[..count], context);
        StepBudget -= count;
        return count;
    }

    public bool TryReset()
    {
        if (!IsResettable)
            return false;
        _state.Clear();
        _positions.Clear();
        Resets++;
        return true;
    }

    public bool TryQuery(ReadOnlyMemory<byte> query, out ReadOnlyMemory<byte> result, out Exception? error)
    {
        StepBudget--;
        var isKnown = query.IsEmpty;
        result = isKnown ? Encode(string.Join(',', _state)) : default;
        error = isKnown ? null : new NotSupportedException("There is no such query.");
        return isKnown;
    }

    public bool IsWellFormed(ReadOnlySpan<byte> command) => !command.StartsWith("malformed"u8);
}
