using System.Text;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Simulation.Deployments.Scenarios;

/// <summary>
/// A state machine with two releases. Its state lists each command with the feature level at which it was applied, as in <c>a1 new2</c>.
/// </summary>
internal sealed class WriteRecorder(NodeWorld world, int release) : IStateMachine<string, Unit, string>, ISnapshotChecksum, IResettable, IFeatureLevels<string>
{
    /// <summary>The command that only the second release knows.</summary>
    public const string NewCommand = "new";

    private string _state = "";

    public UniqueId Signature { get; } = UniqueId.From("write recorder");

    public IStateSync StateSync { get; } = new SnapshotSync(typeof(WriteRecorder)) { RetainedCommands = 5 };

    public int MaxFeatureLevel => release;

    public int GetFeatureLevel(string command) => command == NewCommand ? 2 : 1;

    public void Apply(string command, in ApplyContext context)
    {
        if (Math.Max(GetFeatureLevel(command), context.FeatureLevel) > release)
            world.Fail("a release applies only what it supports", $"release {release} applies '{command}' at level {context.FeatureLevel}");
        _state += $" {command}{context.FeatureLevel}";
    }

    public string Query(Unit query) => _state.TrimStart();

    public IEnumerable<ReadOnlyMemory<byte>> Save() => [Encoding.UTF8.GetBytes(_state)];

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => _state = string.Concat(pieces.Select(static piece => Encoding.UTF8.GetString(piece.Span)));

    public void Reset() => _state = "";
}
