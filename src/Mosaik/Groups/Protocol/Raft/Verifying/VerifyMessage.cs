using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking.Frames;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Verifying;

/// <summary>A message with which members compare their states (docs/protocol/groups.md#verifying-the-state).</summary>
internal abstract record VerifyMessage
{
    private const byte RequestTag = 0, HashTag = 1, RefusalTag = 2, ResultTag = 3;

    /// <summary>Reads a message that starts with its Raft kind, or returns null if it is malformed. Trailing bytes are reserved.</summary>
    public static VerifyMessage? Read(ReadOnlySpan<byte> bytes)
    {
        var reader = new PostcardReader(bytes[1..]);
        VerifyMessage? message = reader.ReadByte() switch
        {
            RequestTag => new Request(reader.ReadCursor()),
            HashTag => new Response(reader.ReadCursor(), new StateHash(reader.ReadUInt64(), reader.ReadUInt64())),
            RefusalTag => new Response(reader.ReadCursor(), Hash: null, IsBusy: reader.ReadBool()),
            ResultTag => new Result(StateVerdict.Read(ref reader)),
            _ => null,
        };
        return reader.IsValid() ? message : null;
    }

    public SharedFrame ToFrame()
    {
        var writer = new PostcardWriter([]);
        Write(ref writer);
        return RaftFrames.Encode(RaftMessageKind.Verify, writer.ToArrayAndDispose());
    }

    protected abstract void Write(ref PostcardWriter writer);

    private static void WriteHeader(ref PostcardWriter writer, byte tag, LogCursor position)
    {
        writer.WriteByte(tag);
        writer.WriteUInt64(position.Term.Value);
        writer.WriteUInt64(position.Index.Value);
    }

    /// <summary>The leader asks for the hash of the state after an entry.</summary>
    internal sealed record Request(LogCursor Position) : VerifyMessage
    {
        protected override void Write(ref PostcardWriter writer) => WriteHeader(ref writer, RequestTag, Position);
    }

    /// <summary>A member's hash, or null. A busy member has missed the position, for example during a catch-up, and can be asked again.</summary>
    internal sealed record Response(LogCursor Position, StateHash? Hash, bool IsBusy = false) : VerifyMessage
    {
        protected override void Write(ref PostcardWriter writer)
        {
            WriteHeader(ref writer, Hash is null ? RefusalTag : HashTag, Position);
            if (Hash is not { } hash)
            {
                writer.WriteBool(IsBusy);
                return;
            }

            writer.WriteUInt64(hash.Scheme);
            writer.WriteUInt64(hash.Value);
        }
    }

    /// <summary>The leader shares its verdict, so that the verdict outlasts its leadership.</summary>
    internal sealed record Result(StateVerdict Verdict) : VerifyMessage
    {
        protected override void Write(ref PostcardWriter writer)
        {
            writer.WriteByte(ResultTag);
            Verdict.Write(ref writer);
        }
    }
}
