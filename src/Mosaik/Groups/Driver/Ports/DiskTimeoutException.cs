namespace Mosaik.Groups.Driver.Ports;

/// <summary>Thrown when a group that is shutting down gives up waiting for an unresponsive disk.</summary>
internal sealed class DiskTimeoutException() : Exception("The disk does not respond.");
