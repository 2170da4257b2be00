using Mosaik.Primitives;
using PolyType;

namespace GroupChat;

/// <summary>A user in the room.</summary>
/// <param name="Nickname">The name that others see.</param>
/// <param name="Color">The ANSI color of the name.</param>
[GenerateShape]
[WireName("group_chat::UserInfo")]
public sealed partial record UserInfo(string Nickname, byte Color);
