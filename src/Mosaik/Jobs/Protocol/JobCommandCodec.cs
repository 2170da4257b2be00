using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using Mosaik.Postcard;
using Mosaik.Primitives;
using PolyType;

namespace Mosaik.Jobs.Protocol;

/// <summary>
/// Serializes commands in the Postcard format. A marker prefix identifies the commands of feature level (state machine version) 2 or 3. Decoding
/// also validates the command's limits, so that the leader rejects a command that the state machine could not apply.
/// </summary>
internal sealed class JobCommandCodec : IDatumCodec<JobCommand>
{
    private readonly PostcardDatumCodec<JobCommand> _levelOneCodec = new() { DecodeMode = PostcardForm.Canonical };
    private readonly PostcardDatumCodec<ExtendedCommand> _levelTwoCodec = new() { DecodeMode = PostcardForm.Canonical };

    public static JobCommandCodec Instance { get; } = new();

    public static int GetFeatureLevel(ReadOnlySpan<byte> command) =>
        command.StartsWith(CommandExtension.Marker) ? 2 : command.StartsWith(CommandExtension.LevelThreeMarker) ? 3 : 1;

    public void Encode(JobCommand datum, IBufferWriter<byte> writer)
    {
        if (datum.Extension is null)
        {
            _levelOneCodec.Encode(datum, writer);
            return;
        }

        writer.Write(datum.Extension.GetFeatureLevel() == 2 ? CommandExtension.Marker : CommandExtension.LevelThreeMarker);
        _levelTwoCodec.Encode(new ExtendedCommand(datum, datum.Extension), writer);
    }

    public bool TryDecode(ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out JobCommand datum)
    {
        if (GetFeatureLevel(payload) == 1)
            return _levelOneCodec.TryDecode(payload, out datum) && datum.IsValid();
        datum = null;
        if (!_levelTwoCodec.TryDecode(payload[CommandExtension.Marker.Length..], out var extendedCommand))
            return false;
        datum = extendedCommand.Command with { Extension = extendedCommand.Extension };
        return datum.IsValid() && extendedCommand.Extension.GetFeatureLevel() == GetFeatureLevel(payload);
    }
}

/// <summary>The encoding of a command of feature level 2, after its marker.</summary>
[GenerateShape]
internal sealed partial record ExtendedCommand(JobCommand Command, CommandExtension Extension);
