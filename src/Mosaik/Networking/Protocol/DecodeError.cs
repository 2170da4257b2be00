namespace Mosaik.Networking.Protocol;

/// <summary>Describes why a payload could not be decoded.</summary>
/// <param name="Reason">A short description.</param>
/// <param name="Offset">Offset of the first offending byte.</param>
internal readonly record struct DecodeError(string Reason, int Offset);
