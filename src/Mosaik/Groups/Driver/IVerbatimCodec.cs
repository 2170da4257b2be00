using Mosaik.Primitives;

namespace Mosaik.Groups.Driver;

/// <summary>Marks a command codec that only copies bytes. It cannot fail, so a received command is validated without decoding it.</summary>
internal interface IVerbatimCodec : IDatumCodec<byte[]>;
