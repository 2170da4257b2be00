using Mosaik.Groups;
using Mosaik.Groups.Driver.Bonds;
using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Jobs.Protocol;
using Mosaik.Jobs.Protocol.Clients;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Jobs.Driver.Clients;

/// <summary>The operations that both ends of a link between a client and a member of a work queue use.</summary>
internal static class ClientLinks
{
    public static ValueTask<int> SendMessageAsync<T>(this Link link, T message, Deadline deadline) =>
        link.SendRawAsync(PostcardSerializer.Default.Encode(message), deadline);

    /// <summary>Receives a message. Trailing bytes are ignored, so that later releases can add fields.</summary>
    public static async ValueTask<T> ReceiveMessageAsync<T>(this Link link, Deadline deadline)
    {
        var payload = await link.ReceiveAsync(deadline).ConfigureAwait(false);
        return PostcardSerializer.Default.TryDecode<T>(payload.Span, out var message).IsSuccess && message is not null
            ? message
            : throw link.Receiver.AbortUndecodable(new DecodeError("not a valid message for a work queue", 0));
    }

    /// <summary>Checks a member's reply, and escapes its message for logs and exceptions.</summary>
    public static ClientReply Validate(this Link link, ClientReply reply) => reply.IsValid()
        ? reply with { Message = Escape(reply.Message) }
        : throw link.Receiver.AbortUndecodable(new DecodeError("not a valid reply from a work queue", 0));

    public static string Escape(string text) => SettingText.EscapeAndTruncate(text, JobLimits.MaxErrorLength);

    /// <summary>Proves that this node knows the group key, as a member does in the handshake of a bond.</summary>
    public static byte[] CreateProof(this Link link, GroupKey key, GroupId group, PeerId localId)
    {
        var proof = BondProof.Compute(key, BondSecrets.Export(link, group), localId);
        return proof.AsSpan().ToArray();
    }

    public static bool IsValidProof(this Link link, byte[] proof, GroupKey key, GroupId group) =>
        proof.Length == UniqueId.Length && BondProof.Verify(UniqueId.FromRaw(proof), key, BondSecrets.Export(link, group), link.RemoteId);
}
