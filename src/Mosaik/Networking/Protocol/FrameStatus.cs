namespace Mosaik.Networking.Protocol;

/// <summary>The result of trying to read a frame from received bytes.</summary>
internal enum FrameStatus
{
    Incomplete,

    Complete,

    /// <summary>The header declares a length above the limit.</summary>
    TooLarge,
}
