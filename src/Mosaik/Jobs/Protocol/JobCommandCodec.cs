using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Jobs.Protocol;

/// <summary>
/// Serializes commands in the Postcard format. Decoding also validates the command's limits, so that the leader rejects a command that the
/// state machine could not apply.
/// </summary>
internal sealed class JobCommandCodec : IDatumCodec<JobCommand>
{
    private readonly PostcardDatumCodec<JobCommand> _postcard = new() { Form = PostcardForm.Canonical };

    public static JobCommandCodec Instance { get; } = new();

    /// <inheritdoc/>
    public void Encode(JobCommand datum, IBufferWriter<byte> writer) => _postcard.Encode(datum, writer);

    /// <inheritdoc/>
    public bool TryDecode(ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out JobCommand datum) => _postcard.TryDecode(payload, out datum) && datum.IsValid();
}
