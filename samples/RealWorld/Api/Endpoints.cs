using Microsoft.AspNetCore.Identity;
using static RealWorld.Validation;

namespace RealWorld;

/// <summary>The routes of the RealWorld API. They need Data Protection and an <see cref="IStore"/>, and do not depend on Mosaik.</summary>
internal static class Endpoints
{
    public static IServiceCollection AddRealWorldApi(this IServiceCollection services) => services
        .AddSingleton<PasswordHasher<string>>()
        .AddSingleton<Credentials>()
        .ConfigureHttpJsonOptions(static json => json.SerializerOptions.Converters.Add(new TimeConverter()));

    public static void MapRealWorldApi(this WebApplication app)
    {
        var auth = app.Services.GetRequiredService<Credentials>();
        var api = app.MapGroup("/api").AddEndpointFilter(static async (context, next) =>
        {
            try
            {
                return await next(context);
            }
            catch (ApiException e)
            {
                return e.ToResult();
            }
        });
        MapUsers(api, auth);
        MapArticles(api.MapGroup("/articles"), auth);
        MapComments(api.MapGroup("/articles/{slug}/comments"), auth);
        api.MapGet("/tags", static async (IStore store) => new { tags = await store.GetTagsAsync() });
    }

    private static void MapUsers(RouteGroupBuilder api, Credentials auth)
    {
        api.MapPost("/users", async (Envelope body, IStore store) =>
        {
            var account = await store.RegisterAsync(
                Required(body.User?.Username, "username"), Required(body.User?.Email, "email"), auth.Hash(Required(body.User?.Password, "password")));
            return Results.Created("/api/user", Session(account));
        });
        api.MapPost("/users/login", async (Envelope body, IStore store) =>
        {
            var (email, password) = (Required(body.User?.Email, "email"), Required(body.User?.Password, "password"));
            return await store.FindByEmailAsync(email) is { } account && auth.Verify(account, password)
                ? Session(account)
                : throw ApiException.Unauthorized("email or password");
        });
        api.MapGet("/user", async (HttpRequest request, IStore store) => Session(await store.GetUserAsync(auth.RequireUser(request))));
        api.MapPut("/user", async (HttpRequest request, Envelope body, IStore store) =>
        {
            var (me, change) = (auth.RequireUser(request), ToChange(body.User));
            return Session(await store.UpdateUserAsync(me, change, change.Password is null ? null : auth.Hash(change.Password)));
        });
        api.MapGet("/profiles/{name}", async (HttpRequest request, string name, IStore store) =>
            new { profile = await store.GetProfileAsync(auth.GetReader(request), name) });
        api.MapMethods("/profiles/{name}/follow", ["POST", "DELETE"], async (HttpRequest request, string name, IStore store) =>
        {
            var me = auth.RequireUser(request);
            await store.FollowAsync(me, name, on: HttpMethods.IsPost(request.Method));
            return new { profile = await store.GetProfileAsync(me, name) };
        });

        object Session(Account a) => new { user = new { a.Email, token = auth.CreateToken(a.Id), username = a.Name, a.Bio, a.Image } };
    }

    private static void MapArticles(RouteGroupBuilder articles, Credentials auth)
    {
        articles.MapGet("/", (HttpRequest request, IStore store, string? tag, string? author, string? favorited, int offset = 0, int limit = 20) =>
            store.ListAsync(auth.GetReader(request), Bounded(tag, "tag"), author, favorited, Offset(offset), Limit(limit)));
        articles.MapGet("/feed", (HttpRequest request, IStore store, int offset = 0, int limit = 20) =>
            store.FeedAsync(auth.RequireUser(request), Offset(offset), Limit(limit)));
        articles.MapGet("/{slug}", async (HttpRequest request, string slug, IStore store) =>
            new { article = await store.GetArticleAsync(auth.GetReader(request), slug) });
        articles.MapPost("/", async (HttpRequest request, Envelope body, IStore store) =>
        {
            var me = auth.RequireUser(request);
            var slug = await store.CreateArticleAsync(me, ToDraft(body.Article));
            return Results.Created($"/api/articles/{Uri.EscapeDataString(slug)}", new { article = await store.GetArticleAsync(me, slug) });
        });
        articles.MapPut("/{slug}", async (HttpRequest request, string slug, Envelope body, IStore store) =>
        {
            var me = auth.RequireUser(request);
            return new { article = await store.GetArticleAsync(me, await store.UpdateArticleAsync(me, slug, ToChange(body.Article))) };
        });
        articles.MapDelete("/{slug}", async (HttpRequest request, string slug, IStore store) =>
        {
            await store.DeleteArticleAsync(auth.RequireUser(request), slug);
            return Results.NoContent();
        });
        articles.MapMethods("/{slug}/favorite", ["POST", "DELETE"], async (HttpRequest request, string slug, IStore store) =>
        {
            var me = auth.RequireUser(request);
            await store.FavoriteAsync(me, slug, on: HttpMethods.IsPost(request.Method));
            return new { article = await store.GetArticleAsync(me, slug) };
        });
    }

    private static void MapComments(RouteGroupBuilder comments, Credentials auth)
    {
        comments.MapGet("/", async (HttpRequest request, string slug, IStore store) =>
            new { comments = await store.GetCommentsAsync(auth.GetReader(request), slug) });
        comments.MapPost("/", async (HttpRequest request, string slug, Envelope body, IStore store) =>
            new { comment = await store.CommentAsync(auth.RequireUser(request), slug, Required(body.Comment?.Body, "body", MaxText)) });
        comments.MapDelete("/{id:long}", async (HttpRequest request, string slug, long id, IStore store) =>
        {
            await store.DeleteCommentAsync(auth.RequireUser(request), slug, id);
            return Results.NoContent();
        });
    }
}
