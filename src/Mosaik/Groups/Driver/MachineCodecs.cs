using Mosaik.Groups.Protocol.Layouts;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver;

/// <summary>The codecs of a state machine's types in one format.</summary>
internal sealed class MachineCodecs<TCommand, TQuery, TResult>
{
    public MachineCodecs(IStateMachine<TCommand, TQuery, TResult> machine, DatumFormat format)
    {
        Format = MachineFormat.GetEffectiveFormat(machine, format);

        // A versioned state machine must reject unknown trailing fields, which Canonical decoding does.
        Command = machine.CommandCodec ?? (machine is IFeatureLevels<TCommand> && Format.IsPostcard
            ? new PostcardDatumCodec<TCommand> { DecodeMode = PostcardForm.Canonical }
            : MachineFormat.CreateCommandCodec<TCommand>(Format));
        Query = machine.QueryCodec ?? MachineFormat.CreateDefaultCodec<TQuery>(Format);
        Result = DatumCodec.ForResults(machine.ResultCodec ?? MachineFormat.CreateDefaultCodec<TResult>(Format));
    }

    /// <summary>The serialization format of the types for which the state machine has no codec.</summary>
    public DatumFormat Format { get; }

    public IDatumCodec<TCommand> Command { get; }

    public IDatumCodec<TQuery> Query { get; }

    public IDatumCodec<TResult> Result { get; }

    public GroupLayouts? CreateLayouts() => GroupLayouts.Create(Command, Query, Result);

    /// <summary>Runs the node's checks of the command type.</summary>
    public MachineCodecs<TCommand, TQuery, TResult> AttachTo(GroupsContext node)
    {
        if (Command is RoundTripVerifyingCodec<TCommand> codec)
            node.Initializers.Run((codec.Inner as JsonDatumCodec<TCommand>)?.UnderlyingReadContract);
        return this;
    }
}
