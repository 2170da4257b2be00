using Mosaik.Primitives;

namespace Mosaik.Groups.Driver;

/// <summary>Selects the codecs for a state machine's types, based on the group's serialization format.</summary>
internal static class MachineFormat
{
    /// <summary>
    /// The format that a state machine really uses. It is postcard if the machine has its own codec for every type except <see cref="Unit"/>,
    /// so that a node's format does not change the id of such a group.
    /// </summary>
    public static DatumFormat Of<TCommand, TQuery, TResult>(IStateMachine<TCommand, TQuery, TResult> machine, DatumFormat format) =>
        !format.IsPostcard && (NeedsDefaultCodec(machine.CommandCodec) || NeedsDefaultCodec(machine.QueryCodec) || NeedsDefaultCodec(machine.ResultCodec)) ? format : DatumFormat.Postcard;

    /// <summary>The codec of a type for which the state machine has none.</summary>
    public static IDatumCodec<T> CodecOf<T>(DatumFormat format) =>
        format.IsPostcard || typeof(T) == typeof(Unit) ? new PostcardDatumCodec<T>() : new ReadBackCodec<T>(format.GetCodec<T>());

    /// <summary>
    /// The default codec for commands. It rejects a command that needs <see cref="JsonSetters"/>, because replicas would diverge if only
    /// some versions of this library deserialized a property.
    /// </summary>
    public static IDatumCodec<T> CommandCodecOf<T>(DatumFormat format) =>
        CodecOf<T>(format) is var codec && codec is ReadBackCodec<T> { Inner: JsonDatumCodec<T> json } ? new ReadBackCodec<T>(json.WithoutSetters()) : codec;

    /// <summary>
    /// Returns the state sync with <paramref name="machineName"/> in place of the state machine's class name. Null keeps the class name.
    /// </summary>
    public static IStateSync WithMachineName(IStateSync sync, string? machineName) => (machineName, sync) switch
    {
        ({ } name, LogReplaySync replay) => replay with { MachineName = name },
        ({ } name, SnapshotSync snapshots) => snapshots with { MachineName = name },
        _ => sync,
    };

    private static bool NeedsDefaultCodec<T>(IDatumCodec<T>? custom) => custom is null && typeof(T) != typeof(Unit);
}
