using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using Mosaik.Postcard;
using Mosaik.Primitives;
using PolyType;

namespace Mosaik.Jobs.Protocol;

/// <summary>
/// Serializes commands in the Postcard format. A prefix identifies the commands of feature levels (state machine versions) above 1. Decoding
/// also validates the command's limits, so that the leader rejects a command that the state machine could not apply.
/// </summary>
internal sealed class JobCommandCodec : IDatumCodec<JobCommand>
{
    // The prefix of level 2 is 80 00, and its first byte rises with each level. Older decoders reject it, because it is not a canonical varint.
    private const int LevelOffset = 0x80 - JobLimits.ControlLevel;

    private readonly PostcardDatumCodec<JobCommand> _levelOneCodec = new() { DecodeMode = PostcardForm.Canonical };
    private readonly PostcardDatumCodec<ExtendedCommand> _levelTwoCodec = new() { DecodeMode = PostcardForm.Canonical };

    public static JobCommandCodec Instance { get; } = new();

    public static int GetFeatureLevel(ReadOnlySpan<byte> command) =>
        command is [>= LevelOffset + JobLimits.ControlLevel and <= LevelOffset + JobLimits.MaxFeatureLevel, 0, ..] ? command[0] - LevelOffset : 1;

    public void Encode(JobCommand datum, IBufferWriter<byte> writer)
    {
        if (datum.Extension is null)
        {
            _levelOneCodec.Encode(datum, writer);
            return;
        }

        writer.Write<byte>([(byte)(LevelOffset + datum.Extension.GetFeatureLevel()), 0]);
        _levelTwoCodec.Encode(new ExtendedCommand(datum, datum.Extension), writer);
    }

    public bool TryDecode(ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out JobCommand datum)
    {
        var level = GetFeatureLevel(payload);
        if (level == 1)
            return _levelOneCodec.TryDecode(payload, out datum) && datum.IsValid();
        datum = null;
        if (!_levelTwoCodec.TryDecode(payload[CommandExtension.Marker.Length..], out var extendedCommand))
            return false;
        var extension = level < JobLimits.UnsubscribedLevel ? extendedCommand.Extension : extendedCommand.Extension with { KeepsUnsubscribedJobs = true };
        datum = extendedCommand.Command with { Extension = extension };
        return datum.IsValid() && extension.GetFeatureLevel() == level;
    }
}

/// <summary>The encoding of a command of feature level 2, after its marker.</summary>
[GenerateShape]
internal sealed partial record ExtendedCommand(JobCommand Command, CommandExtension Extension);
