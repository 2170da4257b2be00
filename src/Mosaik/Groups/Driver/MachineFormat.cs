using Mosaik.Primitives;

namespace Mosaik.Groups.Driver;

/// <summary>Selects the codecs for a state machine's types, based on the group's serialization format.</summary>
internal static class MachineFormat
{
    /// <summary>
    /// Returns the effective format of a state machine. If the state machine has custom codecs for all types other than <see cref="Unit"/>,
    /// the configured format is unused. The result is then always Postcard (the default), so that the node's format setting does not affect
    /// the group id.
    /// </summary>
    public static DatumFormat GetEffectiveFormat<TCommand, TQuery, TResult>(IStateMachine<TCommand, TQuery, TResult> machine, DatumFormat format)
    {
        if (format.IsPostcard)
            return DatumFormat.Postcard;
        var usesFormat = NeedsDefaultCodec(machine.CommandCodec) || NeedsDefaultCodec(machine.QueryCodec) || NeedsDefaultCodec(machine.ResultCodec);
        return usesFormat ? format : DatumFormat.Postcard;
    }

    public static IDatumCodec<T> CreateDefaultCodec<T>(DatumFormat format) =>
        format.IsPostcard || typeof(T) == typeof(Unit) ? new PostcardDatumCodec<T>() : new RoundTripVerifyingCodec<T>(GetCodec<T>(format));

    /// <summary>Returns the format's codec. JSON then also knows the subclasses that are declared for postcard.</summary>
    public static IDatumCodec<T> GetCodec<T>(DatumFormat format) => (format is JsonFormat json ? json.WithShapedSubclasses() : format).GetCodec<T>();

    /// <summary>
    /// Returns the default codec for commands. With JSON, it rejects a command whose properties need <see cref="JsonSetters"/>. Only some
    /// versions of this library deserialize such properties, so replicas that run different versions would diverge.
    /// </summary>
    public static IDatumCodec<T> CreateCommandCodec<T>(DatumFormat format)
    {
        var codec = CreateDefaultCodec<T>(format);
        if (codec is RoundTripVerifyingCodec<T> { Inner: JsonDatumCodec<T> json })
            return new RoundTripVerifyingCodec<T>(json.WithoutNonPublicSetters());
        return codec;
    }

    /// <summary>
    /// Returns a copy of the catch-up settings <paramref name="sync"/> that identifies the state machine by <paramref name="machineName"/>
    /// instead of its class name. Returns <paramref name="sync"/> unchanged if the name is null.
    /// </summary>
    public static IStateSync WithMachineName(IStateSync sync, string? machineName) => (machineName, sync) switch
    {
        ({ } name, LogReplaySync replay) => replay with { MachineName = name },
        ({ } name, SnapshotSync snapshots) => snapshots with { MachineName = name },
        _ => sync,
    };

    private static bool NeedsDefaultCodec<T>(IDatumCodec<T>? customCodec) => customCodec is null && typeof(T) != typeof(Unit);
}
